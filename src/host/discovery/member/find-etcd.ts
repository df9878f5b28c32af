import { availableParallelism, hostname } from 'node:os';
import { basename } from 'node:path';
import { AgentError, asAgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { MAX_SETTINGS_BYTES, readInputFile } from '../../../base/files/input-file.ts';
import { shellWord } from '../../../base/text/shell-word.ts';
import { realPathOf } from '../../procfs/files-below.ts';
import { hasOpenFile, openLinksOf } from '../../procfs/open-file-scan.ts';
import { commandLineOf } from '../../procfs/open-files.ts';
import { isOfDistribution, refuseDistribution } from '../launch/distributions.ts';
import { listEtcds, readEtcdProcess, type EtcdProcess } from '../launch/etcd-processes.ts';
import { settingsOf } from '../launch/etcd-settings.ts';
import type { FoundEtcd } from '../launch/found-etcd.ts';
import type { EtcdLaunch } from '../launch/launch.ts';
import { readConfigFile } from '../launch/read-config-file.ts';
import { scriptIndexOf, unwrapLaunch } from '../launch/unwrap-launch.ts';
import { etcdOfContainer, hasOwnPaths } from '../pods/container-etcd.ts';
import { explainMissingManifest, findEtcdManifest } from '../pods/find-manifest.ts';
import { etcdOfManifest, etcdOnHost } from '../pods/pod-etcd.ts';
import { podOfProcess } from '../pods/pod-process.ts';
import { programsIn } from '../programs/programs-in.ts';
import { nameOfGroup, nameOfUser } from '../programs/user-names.ts';
import { showUnit } from '../systemd/show-unit.ts';
import { expandVariables, parseEnvironmentFile, type UnitLaunch } from '../systemd/unit-launch.ts';

export type { FoundEtcd };

/** Where systemd looks for a program without a path. */
const UNIT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export interface DiscoveryOptions {
  /** Parses YAML. Throws an `AgentError` for invalid text. */
  readonly parseYaml: (text: string, path: string) => unknown;
  /** The program, by name or path. */
  readonly systemctl: string;
  readonly signal: AbortSignal;
}

/** Selects an etcd. Without a selection, the host must have only one. */
export interface EtcdTarget {
  readonly pid?: number;
  /** With or without `.service`. */
  readonly unit?: string;
  /** The manifest of a static pod. */
  readonly manifest?: string;
  /** The name of a container. Only `findHostEtcd` reads it. */
  readonly container?: string;
}

/**
 * Finds the running or stopped etcd of this host and reads its settings. Read-only.
 *
 * @throws {AgentError} `ETCD_NOT_FOUND`; `ETCD_AMBIGUOUS` with a list when several run;
 *   `FILE_UNREADABLE` for the configuration file of etcd; `SUPERVISOR_FAILED` when systemd does not
 *   report on the given unit; `SETUP_UNSUPPORTED` as `refuseDistribution`; `CANCELLED`.
 */
export async function findEtcd(target: EtcdTarget, options: DiscoveryOptions): Promise<FoundEtcd> {
  if (target.pid !== undefined) return await etcdOfProcess(target.pid, options);
  if (target.unit !== undefined) return await etcdOfUnit(fullUnitName(target.unit), options);
  if (target.manifest !== undefined) return await etcdOfPod(target.manifest, options);
  return await onlyEtcd(options);
}

async function onlyEtcd(options: DiscoveryOptions): Promise<FoundEtcd> {
  const [manifest, pids] = [await findEtcdManifest(), (await listEtcds()).filter(mayBeMember)];
  const onHost = await withoutContainers(pids);
  if (manifest !== undefined) return await onlyEtcdOfPod(manifest, onHost, options);
  const [only, ...others] = pids;
  if (only === undefined) return await packagedUnit(options);
  if (onHost.length === 0) await refuseDistribution();
  if (others.length > 0) throw await ambiguous([only, ...others]);
  const etcd = await runningEtcd(only, options);
  if (etcd.contained || (await podOfProcess(only))?.isStatic !== true) return etcd;
  // While the kubelet is down, a pod outlasts its manifest.
  const why = (await explainMissingManifest()) ?? 'no manifest was found. Name it with `--manifest`';
  throw new AgentError('ETCD_NOT_FOUND', `process ${only} is the etcd of a static pod, but ${why}`);
}

/**
 * Any program can call itself etcd. A member has its database open. Unreadable files count as one.
 */
function mayBeMember(pid: number): boolean {
  return hasOpenFile(openLinksOf(pid), '/db') ?? true;
}

/** Returns the processes that can be an etcd of this host itself. */
async function withoutContainers(pids: readonly number[]): Promise<number[]> {
  const seen = await Promise.all(pids.map(readEtcdProcess));
  return seen.flatMap((one) =>
    one === undefined || one.contained || isOfDistribution(one.argv) ? [] : [one.pid],
  );
}

/** The workloads of a cluster can run etcd in containers. An etcd outside of them needs the operator's choice. */
async function onlyEtcdOfPod(
  manifest: string,
  onHost: readonly number[],
  options: DiscoveryOptions,
): Promise<FoundEtcd> {
  const etcd = await etcdOfPod(manifest, options);
  const others: number[] = [];
  for (const pid of onHost.filter((one) => one !== etcd.pid)) {
    // An agent runs etcd for a moment, for example in a test restore.
    const seen = await readEtcdProcess(pid);
    if (seen?.unread.length === 0 && !isAgentUnit(seen.unit?.name ?? '')) others.push(pid);
  }
  if (others.length === 0) return etcd;
  const message = `the kubelet starts etcd from ${manifest}, and process ${others.join(', ')} is another etcd. For the first, add \`--manifest ${shellWord(manifest)}\``;
  throw new AgentError('ETCD_AMBIGUOUS', message, { details: { pids: others.map(String) } });
}

/** Adds the manifest if the process is that of the static pod. */
async function etcdOfProcess(pid: number, options: DiscoveryOptions): Promise<FoundEtcd> {
  const running = await runningEtcd(pid, options);
  if (isOfDistribution(running.launch.argv)) await refuseDistribution();
  if ((await podOfProcess(pid))?.isStatic !== true) return running;
  const manifest = await findEtcdManifest();
  const ofPod = manifest === undefined ? undefined : await etcdOfPod(manifest, options);
  return ofPod?.pid === pid ? ofPod : running;
}

function isAgentUnit(name: string): boolean {
  return /^(etcd-)?lifeboat/.test(name);
}

/** Reads the settings of a running etcd. @throws {AgentError} as `findEtcd`. */
export async function runningEtcd(pid: number, options: DiscoveryOptions): Promise<FoundEtcd> {
  const seen = await requireEtcd(pid);
  const found = [`process ${pid}: ${seen.argv.join(' ')}`];
  const unknown: string[] = [];
  const unit = await unitOfProcess(seen, options, unknown);
  if (unit !== undefined) found.push(`process ${pid} belongs to ${unit.name}`);
  const launch = await launchOf(seen, unit?.launch, unknown);
  const etcd = { pid, unit: unit?.name, owner: await ownerOf(seen), found };
  if (seen.contained) {
    const inside = await containedEtcd(pid, launch);
    // On the host, the path of the container's program can be any other file.
    return { ...etcd, ...inside, program: undefined, unknown: [...unknown, ...inside.unknown] };
  }
  const program = programOf(seen, unknown);
  const plain = await complete({ ...etcd, program, contained: false, launch }, { found, unknown }, options);
  // A container can share the root directory of the host, and differ only in its mounts.
  if (!(await hasOwnPaths(pid, [plain.settings.dataDir, plain.settings.walDir]))) return plain;
  const inside = await etcdOfContainer(pid, launch);
  const ownProgram = (await hasOwnPaths(pid, [program])) ? undefined : program;
  return { ...etcd, ...inside, program: ownProgram, unknown: [...unknown, ...inside.unknown] };
}

async function containedEtcd(
  pid: number,
  launch: EtcdLaunch,
): Promise<Omit<FoundEtcd, 'pid' | 'unit' | 'owner' | 'program' | 'found'>> {
  const pod = await podOfProcess(pid);
  if (pod?.isStatic === true) return await etcdOnHost(launch, pod, `the pod of process ${pid}`);
  return { ...(await etcdOfContainer(pid, launch)), ...(pod === undefined ? {} : { isOrdinaryPod: true }) };
}

/** Returns the running etcd of a static pod, or else the one that its manifest describes. */
async function etcdOfPod(manifest: string, options: DiscoveryOptions): Promise<FoundEtcd> {
  // The command in the manifest of OpenShift is a long script.
  if (isOfDistribution([manifest])) await refuseDistribution();
  const written = await etcdOfManifest(manifest);
  if (isOfDistribution(written.launch.argv)) await refuseDistribution();
  for (const pid of await listEtcds()) {
    // Any user and any pod can start a process with the name and the flags of this etcd.
    if ((await podOfProcess(pid))?.isStatic !== true) continue;
    const running = await runningEtcd(pid, options).catch(() => undefined);
    options.signal.throwIfAborted();
    if (running === undefined || !(await hasSameData(running, written))) continue;
    const settings = { ...running.settings, dataDir: written.settings.dataDir };
    const { staticPod, found } = written;
    return { ...running, settings, staticPod, program: undefined, found: [...found, ...running.found] };
  }
  return written;
}

async function hasSameData(running: FoundEtcd, written: FoundEtcd): Promise<boolean> {
  const [one, other] = [running.settings.dataDir, written.settings.dataDir];
  if (running.contained || one === undefined || other === undefined) return false;
  return (await realPathOf(one)) === (await realPathOf(other));
}

async function requireEtcd(pid: number): Promise<EtcdProcess> {
  const seen = await readEtcdProcess(pid);
  if (seen === undefined) throw new AgentError('ETCD_NOT_FOUND', `process ${pid} does not exist`);
  const [program = ''] = seen.argv;
  if (basename(program) === 'etcd') return seen;
  throw new AgentError('ETCD_NOT_FOUND', `process ${pid} is ${program}, not etcd`);
}

/** Uses the settings of the unit where this user cannot read those of the process. */
async function launchOf(
  seen: EtcdProcess,
  unit: UnitLaunch | undefined,
  unknown: string[],
): Promise<EtcdLaunch> {
  return {
    argv: seen.argv,
    ...(seen.environment === undefined
      ? await environmentFromUnit(seen, unit, unknown)
      : { environment: seen.environment }),
    workingDirectory: seen.workingDirectory ?? unit?.workingDirectory,
  };
}

/** @throws {AgentError} `ETCD_NOT_FOUND` when the unit does not exist or does not start etcd. */
async function etcdOfUnit(name: string, options: DiscoveryOptions): Promise<FoundEtcd> {
  const unit = await showUnit(name, options.systemctl, options.signal);
  if (unit.loadState !== 'loaded') {
    throw new AgentError(
      'ETCD_NOT_FOUND',
      `systemd reports the load state ${unit.loadState || 'unknown'} for ${name}`,
    );
  }
  const pid = await etcdProcessOf(name, unit);
  if (pid !== undefined) return await runningEtcd(pid, options);
  const etcd = await startedBy(name, unit, options);
  const { argv, notUnderstood } = etcd.launch;
  if (notUnderstood !== undefined) {
    throw new AgentError(
      'ETCD_NOT_FOUND',
      `${name} is stopped, and the agent cannot tell what ${notUnderstood} does in its command. Start etcd, or let ExecStart= name etcd itself`,
    );
  }
  if (basename(argv[0] ?? '') !== 'etcd') {
    throw new AgentError('ETCD_NOT_FOUND', `${name} is stopped, and it starts ${argv[0] ?? ''}, not etcd`);
  }
  return { ...etcd, found: [`${name} is stopped; its command is: ${argv.join(' ')}`, ...etcd.found] };
}

/** Returns the running etcd of a unit: its main process, or the child of the shell in its command. */
async function etcdProcessOf(name: string, unit: UnitLaunch): Promise<number | undefined> {
  if (unit.mainPid === 0) return undefined;
  if (basename((await commandLineOf(unit.mainPid))[0] ?? '') === 'etcd') return unit.mainPid;
  if (!hasShellForEtcd(unit)) return undefined;
  for (const pid of await listEtcds()) if ((await readEtcdProcess(pid))?.unit?.name === name) return pid;
  return undefined;
}

/** Without `exec`, the shell of `sh -c "… etcd"` can stay the main process of the unit. */
function hasShellForEtcd({ argv, mainPid }: UnitLaunch): boolean {
  return (
    mainPid > 0 && scriptIndexOf(argv) !== undefined && /(?:^|[\s/;&])etcd(?:$|[\s;])/.test(argv.at(-1) ?? '')
  );
}

/**
 * Reads the settings of the etcd that a unit starts next. They can differ from those of its running
 * process.
 *
 * @throws {AgentError} `FILE_UNREADABLE` for the configuration file of etcd; `SUPERVISOR_FAILED`;
 *   `CANCELLED`.
 */
export async function nextEtcdOfUnit(name: string, options: DiscoveryOptions): Promise<FoundEtcd> {
  return await startedBy(name, await showUnit(name, options.systemctl, options.signal), options);
}

async function startedBy(name: string, unit: UnitLaunch, options: DiscoveryOptions): Promise<FoundEtcd> {
  const unknown: string[] = [];
  const launch = await unwrappedLaunchOf(unit, unknown);
  if (launch.notUnderstood !== undefined)
    unknown.push(`the agent cannot tell what ${launch.notUnderstood} does in the command of ${name}`);
  const program = launch.argv[0]?.startsWith('/') === true ? launch.argv[0] : undefined;
  const etcd = { pid: undefined, unit: name, program, owner: ownerIn(unit), contained: false, launch };
  return await complete(etcd, { found: [], unknown }, options);
}

/** Returns the command of a unit as the program behind its wrappers gets it. */
export async function unwrappedLaunchOf(unit: UnitLaunch, unknown: string[] = []): Promise<EtcdLaunch> {
  const variables = await environmentOf(unit, unknown);
  const written = {
    argv: expandVariables(unit.argv, variables.environment),
    ...variables,
    workingDirectory: unit.workingDirectory === '' ? '/' : unit.workingDirectory,
  };
  const launch = unwrapLaunch(written, { hostName: hostname(), processors: availableParallelism() });
  const [program = '', ...flags] = launch.argv;
  if (program === '' || program.includes('/')) return launch;
  const [path = program] = await programsIn(launch.environment['PATH'] ?? UNIT_PATH, [program]);
  return { ...launch, argv: [path, ...flags] };
}

/**
 * Without `Group=`, systemd uses the primary group of the user, which usually has the user's name.
 */
function ownerIn({ user, group }: UnitLaunch): string | undefined {
  return user === '' ? undefined : `${user}:${group === '' ? user : group}`;
}

/** Without a running etcd, tries the unit that distribution packages install. */
async function packagedUnit(options: DiscoveryOptions): Promise<FoundEtcd> {
  try {
    return await etcdOfUnit('etcd.service', options);
  } catch (cause) {
    const { code, message } = asAgentError(cause);
    if (code !== 'ETCD_NOT_FOUND' && code !== 'SUPERVISOR_FAILED') throw cause;
    await refuseDistribution();
    const why = (await explainMissingManifest()) ?? message;
    throw new AgentError('ETCD_NOT_FOUND', `no etcd process was found, and no etcd.service: ${why}`, {
      cause,
    });
  }
}

async function ambiguous(pids: readonly number[]): Promise<AgentError> {
  const lines: string[] = [];
  for (const pid of pids) {
    const seen = await readEtcdProcess(pid);
    if (seen === undefined) continue;
    const unit = seen.unit === undefined ? '' : `, ${seen.unit.name}`;
    const where = seen.contained ? ', in a container' : '';
    lines.push(`  process ${pid}${unit}${where}: ${seen.argv.join(' ')}`);
  }
  return new AgentError(
    'ETCD_AMBIGUOUS',
    `${lines.length} etcd processes run on this host:\n${lines.join('\n')}`,
    {
      details: { pids: pids.map(String) },
    },
  );
}

async function unitOfProcess(
  { pid, unit, contained }: EtcdProcess,
  { systemctl, signal }: DiscoveryOptions,
  unknown: string[],
): Promise<{ name: string; launch: UnitLaunch } | undefined> {
  if (unit === undefined || contained) return undefined;
  if (isAgentUnit(unit.name)) {
    unknown.push(`process ${pid} was started by ${unit.name}, which is a lifeboat agent`);
    return undefined;
  }
  try {
    const launch = await showUnit(unit.name, systemctl, signal);
    const isChild = !unit.ofUser && hasShellForEtcd(launch);
    if (launch.mainPid === pid || isChild) return { name: unit.name, launch };
    const main = launch.mainPid === 0 ? 'none' : String(launch.mainPid);
    const cause = unit.ofUser ? '; the service manager of a user runs it' : '';
    unknown.push(
      `process ${pid} is in the control group of ${unit.name}, but the main process of that unit is ${main}${cause}`,
    );
  } catch (error) {
    signal.throwIfAborted();
    unknown.push(`cannot find out whether ${unit.name} runs process ${pid}: ${messageOf(error)}`);
  }
  return undefined;
}

type Variables = Pick<EtcdLaunch, 'environment' | 'hasUnreadVariables'>;

/**
 * Reads the environment from the unit, because only root and the process owner can read that of the
 * process.
 */
async function environmentFromUnit(
  { pid, unread }: EtcdProcess,
  unit: UnitLaunch | undefined,
  unknown: string[],
): Promise<Variables> {
  const unreadable = unread.find((entry) => entry.startsWith('environ'));
  const why = `/proc/${pid}/${unreadable ?? 'environ'} cannot be read by this user`;
  if (unit === undefined) {
    const advice = process.geteuid?.() === 0 ? '' : '. Run this command as root';
    unknown.push(`${why}, so settings from the environment of etcd are unknown${advice}`);
    return { environment: {}, hasUnreadVariables: true };
  }
  unknown.push(`${why}; using the environment from its unit`);
  const { environment, hasUnreadVariables, notUnderstood } = await unwrappedLaunchOf(unit, unknown);
  const isComplete = hasUnreadVariables === undefined && notUnderstood === undefined;
  return { environment, ...(isComplete ? {} : { hasUnreadVariables: true }) };
}

/** Merges `Environment=` and `EnvironmentFile=`. The latter takes precedence. */
async function environmentOf(unit: UnitLaunch, unknown: string[]): Promise<Variables> {
  let variables = unit.environment;
  let isComplete = true;
  for (const { path, optional } of unit.environmentFiles) {
    try {
      const text = (await readInputFile(path, MAX_SETTINGS_BYTES)).toString();
      variables = { ...variables, ...parseEnvironmentFile(text) };
      if (/^\uFEFF *\w+ *=/.test(text))
        unknown.push(
          `${path} starts with a byte order mark, so systemd ignores its first line. Save it without the mark`,
        );
    } catch (error) {
      if (optional && messageOf(error).includes('ENOENT')) continue;
      unknown.push(`${path}: ${messageOf(error)}`);
      isComplete = false;
    }
  }
  return { environment: variables, ...(isComplete ? {} : { hasUnreadVariables: true }) };
}

function programOf({ program, argv, pid }: EtcdProcess, unknown: string[]): string | undefined {
  if (program?.endsWith(' (deleted)') === true) {
    unknown.push(`the program file of process ${pid} was replaced after the process started`);
    return program.slice(0, -' (deleted)'.length);
  }
  const [named] = argv;
  return program ?? (named?.startsWith('/') === true ? named : undefined);
}

async function ownerOf({ uid, gid }: EtcdProcess): Promise<string | undefined> {
  const [user, group] = [await nameOfUser(uid), await nameOfGroup(gid)];
  return user === undefined || group === undefined ? undefined : `${user}:${group}`;
}

type Incomplete = Pick<FoundEtcd, 'pid' | 'unit' | 'program' | 'owner' | 'contained' | 'launch'>;

/** Reads the configuration file of etcd, if it has one, and adds the settings. */
async function complete(
  etcd: Incomplete,
  notes: { readonly found: string[]; readonly unknown: string[] },
  { parseYaml }: DiscoveryOptions,
): Promise<FoundEtcd> {
  const file = await readConfigFile(etcd.launch, parseYaml);
  if (file === undefined)
    return { ...etcd, ...notes, configFile: undefined, settings: settingsOf(etcd.launch) };
  const { path, content } = file;
  const launch = { ...etcd.launch, configFile: content };
  notes.found.push(`${path}: the configuration file. etcd ignores all flags and variables`);
  return { ...etcd, ...notes, launch, configFile: path, settings: settingsOf(launch) };
}

export function fullUnitName(unit: string): string {
  return unit.endsWith('.service') ? unit : `${unit}.service`;
}
