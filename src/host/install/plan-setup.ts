import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { CONFIG_DIRECTORY } from '../../base/files/config-directory.ts';
import { pathExists } from '../../base/files/directories.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { isYetToBeMade } from '../../etcd/client/connection/tls-files.ts';
import { directoriesOf } from '../../etcd/data-directory/paths.ts';
import type { Config } from '../config/sections/config-schema.ts';
import { configuredKind } from '../supervisor-kinds/configured-kind.ts';
import { installedPrefixOf } from './adapt-unit.ts';
import { accountOfEtcd, canRead, ROOT, runsAsRootByChoice, type AgentAccount } from './agent-account.ts';
import { compareFile, type FileChange } from './compare-file.ts';
import { findFilesOfInit } from './files-of-init.ts';
import { findAbilities } from './host-abilities.ts';
import {
  agentDropInPath,
  hostFiles,
  isBelow,
  kubeletDropInPath,
  loosePathSettings,
  writableRoots,
} from './host-files.ts';
import type { InstallFile } from './install-layout.ts';
import { NPM_COPY_PREFIX, npmPackageOf, prefixOf, readNpmPackage } from './npm-package.ts';
import { changesAnything, planInstall, type InstallPlan } from './plan-install.ts';
import { readTemplates } from './read-distribution.ts';
import { hasSystemd } from './service-manager.ts';

const CONFIG_OF_UNIT = /^\/etc\/etcd-lifeboat\/([^/]+)\.yaml$/;

export interface SetupInput {
  readonly config: Config;
  readonly configFile: string;
  /** The text to write. `undefined` keeps the existing file. */
  readonly newText: string | undefined;
  /** Files beside the configuration. */
  readonly extraFiles?: readonly {
    readonly path: string;
    readonly text: string;
    readonly isSecret: boolean;
  }[];
  /** The running program. The templates of the units are beside it. */
  readonly programFile: string;
}

/** What the agent needs on this host, compared with what is there. */
export interface SetupPlan extends NpmInstall {
  /** The user of the agent. */
  readonly account: AgentAccount;
  /** Differs only if the operator runs the agent as root. */
  readonly etcdAccount: AgentAccount;
  /** The state directory belongs to another user than `account`. */
  readonly changesUser: boolean;
  readonly agentUnit: string;
  readonly kubeletDropIn?: string | undefined;
  /** Nothing may show the content of a file with `isSecret`. */
  readonly files: readonly (InstallFile & { readonly change: FileChange; readonly isSecret?: boolean })[];
  /** Directories of etcd that do not exist yet. */
  readonly missingDirectories: readonly string[];
  /** Files and directories of the configuration that the agent cannot read. They get its group. */
  readonly unreadable: readonly string[];
}

/**
 * Plans the files for the agent of this host. Changes nothing.
 *
 * @throws {AgentError} `SETUP_REFUSED` if a file is missing, or if the agent could not read a file outside of
 *   /etc/etcd-lifeboat; as `accountOfEtcd` and `planNpmInstall`.
 */
export async function planSetup(input: SetupInput, signal: AbortSignal): Promise<SetupPlan> {
  const { config, configFile, newText, programFile, extraFiles = [] } = input;
  const etcdAccount = await accountOfEtcd(config, signal);
  const agentUnit = agentUnitOf(configFile);
  const isRootByChoice = await hasChosenRoot(agentUnit, signal);
  const account = isRootByChoice ? ROOT : etcdAccount;
  const { agentNeeds, kubelet, container, controlsEtcd } = configuredKind(config);
  const { etcdUnit } = agentNeeds;
  const directories = directoriesToWrite(config);
  if (etcdUnit !== undefined) await requireBus(account);
  const needs = {
    etcdUnit,
    agentUnit,
    user: etcdAccount.user,
    isRootByChoice,
    directories,
    engineSocket: container?.socketUnit,
    onlyReads: !controlsEtcd,
    ...(await findAbilities(signal)),
    kubelet: kubelet && {
      unit: kubelet.unit,
      lifeboat: [`${prefixOf(programFile)}/bin/lifeboat`, '--config', configFile],
    },
    controlSocket: config.agent.controlSocket,
    existing: await findFilesOfInit(),
  };
  const wanted = [
    ...extraFiles.map(({ path, text, isSecret }) => ({ ...configFileFor(path, text, account), isSecret })),
    ...(newText === undefined ? [] : [configFileFor(configFile, newText, account)]),
    ...hostFiles(needs, await readTemplates(templatesOf(programFile))),
  ];
  const files: (InstallFile & { change: FileChange })[] = [];
  for (const file of wanted) files.push({ ...file, change: await compareFile(file, signal) });
  const read = [...(newText === undefined ? [configFile] : []), ...(await filesToRead(input))];
  await requireFiles(read);
  return {
    account,
    etcdAccount,
    agentUnit,
    kubeletDropIn: kubelet && kubeletDropInPath(kubelet.unit),
    files,
    missingDirectories: await findMissing(writableRoots(directoriesToMake(config))),
    changesUser: await belongsToOther(config.agent.stateDir, account),
    ...(await planNpmInstall(programFile, signal)),
    unreadable: await findUnreadable(read, account, signal),
  };
}

async function hasChosenRoot(agentUnit: string, signal: AbortSignal): Promise<boolean> {
  return (await hasSystemd()) && (await runsAsRootByChoice(agentUnit, signal));
}

function directoriesToWrite(config: SetupInput['config']): string[] {
  const { agentNeeds, controlsEtcd } = configuredKind(config);
  return [
    ...(controlsEtcd ? directoriesOf(config.etcd) : []),
    ...writtenDirectoriesOf(config),
    ...agentNeeds.directories,
  ];
}

/** A volume belongs to the engine, and its data directory to the user of the container. */
function directoriesToMake(config: Config): string[] {
  return configuredKind(config).container === undefined
    ? directoriesToWrite(config)
    : writtenDirectoriesOf(config);
}

/** Returns the drop-in of an agent beside a container or a pod, if `lifeboat init` would change its paths. */
export async function findOutdatedDropIn(config: Config, configFile: string): Promise<string | undefined> {
  const { startsUnasked } = configuredKind(config);
  if (!startsUnasked || !CONFIG_OF_UNIT.test(configFile)) return undefined;
  const path = agentDropInPath(agentUnitOf(configFile));
  const lines = (await readTextIfPresent(path))?.split('\n');
  const isOutdated = loosePathSettings(directoriesToWrite(config)).some(
    (line) => lines?.includes(line) === false,
  );
  return isOutdated ? path : undefined;
}

async function findMissing(paths: readonly string[]): Promise<string[]> {
  const exists = await Promise.all(paths.map((path) => pathExists(path)));
  return paths.filter((_, at) => exists[at] !== true);
}

/** Reports whether the plan contains any change. */
export function setupChangesAnything(plan: SetupPlan): boolean {
  const { files, missingDirectories, unreadable } = plan;
  return (
    setupInstalls(plan) ||
    plan.changesUser ||
    files.some(({ change }) => change !== 'same') ||
    missingDirectories.length > 0 ||
    unreadable.length > 0
  );
}

/** Reports whether the agent must start again. It does not read the drop-in of the kubelet. */
export function setupChangesAgent(plan: SetupPlan): boolean {
  return setupChangesAnything({
    ...plan,
    files: plan.files.filter(({ path }) => path !== plan.kubeletDropIn),
  });
}

/** Reports whether the plan installs or upgrades the program. */
export function setupInstalls({ installation }: SetupPlan): boolean {
  return installation !== undefined && changesAnything(installation);
}

/** systemd changes the owner only of the directory that the unit names. */
async function belongsToOther(path: string, { uid }: AgentAccount): Promise<boolean> {
  if (!/^\/var\/lib\/etcd-lifeboat(-[^/]+)?$/.test(path)) return false;
  return ((await ifPresent(stat(path)))?.uid ?? uid) !== uid;
}

/** Only root can ask systemd without D-Bus. */
async function requireBus({ uid, user }: AgentAccount): Promise<void> {
  if (uid === 0 || !(await hasSystemd()) || (await pathExists('/run/dbus/system_bus_socket'))) return;
  throw new AgentError(
    'SETUP_REFUSED',
    `the agent runs as the user ${user}, who needs D-Bus to read the state of etcd. Install the package dbus, and run \`systemctl start dbus\``,
  );
}

/** The agent reads it, and only root can write it. Others cannot read it. */
function configFileFor(path: string, text: string, { gid }: AgentAccount): InstallFile {
  return { path, mode: 0o640, groupId: gid, content: { text } };
}

/** `lifeboat.service` reads config.yaml, and `lifeboat@NAME.service` reads NAME.yaml. */
function agentUnitOf(configFile: string): string {
  const name = CONFIG_OF_UNIT.exec(configFile)?.[1];
  if (name === undefined) {
    const message = `no unit of the agent reads ${configFile}. Use ${CONFIG_DIRECTORY}/config.yaml`;
    throw new AgentError('SETUP_REFUSED', message);
  }
  return name === 'config' ? 'lifeboat.service' : `lifeboat@${name}.service`;
}

function writtenDirectoriesOf({ snapshots, agent }: Config): string[] {
  const isOwn = isBelow(snapshots.directory, agent.stateDir);
  return [
    ...(isOwn ? [] : [snapshots.directory]),
    ...(snapshots.offsite?.directory === undefined ? [] : [snapshots.offsite.directory.path]),
  ];
}

/** The agent runs and restores without the files of the bucket, so they may come later. */
async function filesToRead({ config, extraFiles = [] }: SetupInput): Promise<string[]> {
  const ofBucket = filesIn(config.snapshots.offsite ?? {});
  const paths: string[] = [];
  for (const path of filesIn(config)) {
    if (extraFiles.some((file) => file.path === path) || (await isYetToBeMade(path))) continue;
    if (!ofBucket.includes(path) || (await pathExists(path))) paths.push(path);
  }
  return paths;
}

/** Returns the values of all keys such as `etcd.tls.keyFile` and `mesh.secretFile`. The agent makes its own key. */
function filesIn(section: object): string[] {
  if ('isPinned' in section) return [];
  return Object.entries(section).flatMap(([key, value]: [string, unknown]) => {
    if (typeof value === 'string') return key.endsWith('File') && key !== 'logFile' ? [value] : [];
    return typeof value === 'object' && value !== null ? filesIn(value) : [];
  });
}

async function requireFiles(paths: readonly string[]): Promise<void> {
  const missing: string[] = [];
  for (const path of paths) if (!(await pathExists(path))) missing.push(path);
  if (missing.length === 0) return;
  throw new AgentError(
    'SETUP_REFUSED',
    `the configuration needs files that do not exist: ${missing.join(', ')}`,
  );
}

async function findUnreadable(
  paths: readonly string[],
  account: AgentAccount,
  signal: AbortSignal,
): Promise<string[]> {
  if (account.uid === 0) return [];
  const inside = paths.filter((path) => isBelow(path, CONFIG_DIRECTORY));
  const [toFix, toRefuse]: [string[], string[]] = [[], []];
  for (const path of [...new Set([CONFIG_DIRECTORY, ...inside.flatMap(withParents), ...paths])]) {
    if (await canRead(path, account, signal)) continue;
    (isBelow(path, CONFIG_DIRECTORY) ? toFix : toRefuse).push(path);
  }
  if (toRefuse.length === 0) return toFix;
  throw new AgentError(
    'SETUP_REFUSED',
    `the agent runs as the user ${account.user}, who cannot read ${toRefuse.join(', ')}. Let this user read the file, or copy it to ${CONFIG_DIRECTORY}`,
  );
}

/** The directories between /etc/etcd-lifeboat and a file in it, then the file. */
function withParents(path: string): string[] {
  return path === CONFIG_DIRECTORY ? [] : [...withParents(dirname(path)), path];
}

/** The .deb and the tarball have the templates beside the program, an npm package has them beside `dist/`. */
function templatesOf(programFile: string): string {
  return join(npmPackageOf(programFile) ?? dirname(programFile), 'systemd');
}

/** In the order in which systemd searches them. */
const UNIT_DIRECTORIES = ['/etc', '/usr/local/lib', '/usr/lib', '/lib'].map((top) => `${top}/systemd/system`);

/** What a program from npm must install before the agent can run. Empty for the .deb and the tarball. */
interface NpmInstall {
  readonly installation?: InstallPlan;
  /** A unit of the agent from a package or from the operator. It stays, and starts its own program. */
  readonly otherUnit?: string;
}

/**
 * Plans what a package would install: the program, its units, the drop-ins for etcd and the polkit rule. Changes nothing.
 *
 * @throws {AgentError} as `readNpmPackage` and `planInstall`.
 */
async function planNpmInstall(programFile: string, signal: AbortSignal): Promise<NpmInstall> {
  const root = npmPackageOf(programFile);
  if (root === undefined) return {};
  const otherUnit = await findOtherUnit();
  if (otherUnit !== undefined) return { otherUnit };
  // As in the .deb. For another unit or user, the setup adds files to these.
  const input = { prefix: NPM_COPY_PREFIX, unit: 'etcd.service', user: 'etcd' };
  const plan = await planInstall(await readNpmPackage(root), input, signal);
  return { installation: { ...plan, createsUser: false } };
}

async function findOtherUnit(): Promise<string | undefined> {
  for (const directory of UNIT_DIRECTORIES) {
    const path = `${directory}/lifeboat.service`;
    const text = await readTextIfPresent(path);
    if (text !== undefined) return installedPrefixOf(text) === NPM_COPY_PREFIX ? undefined : path;
  }
  return undefined;
}
