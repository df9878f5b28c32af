import { dirname, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { AgentError } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { parseConfig } from '../../host/config/load/load-config.ts';
import type { FormerSigners } from '../../host/config/offsite/parse-kit.ts';
import type { EtcdTarget, FoundEtcd } from '../../host/discovery/member/find-etcd.ts';
import { identityFiles } from '../../host/identity/own-identity.ts';
import { isRecoveryFile } from '../../host/identity/recovery-file.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { FUTURE_IDENTITY, makeFirstConfig, type FirstConfig } from '../host/config-init.ts';
import { configPathFor } from '../host/config-path.ts';
import { readConfig } from '../read-config.ts';
import type { Session } from '../session.ts';
import { applyOffsiteOptions, type OffsiteOptions } from './offsite-options.ts';
import type { ConfigToWrite } from './offsite-settings.ts';

/** What the operator said about etcd and the agent. */
export interface ConfigOptions extends OffsiteOptions {
  readonly unit?: string;
  readonly manifest?: string;
  readonly container?: string;
  readonly backupsOnly?: boolean;
  readonly name?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** The configuration of the agent: an existing file, or a new one for the etcd on this host. */
export interface ChosenConfig extends ConfigToWrite {
  /** From `--recover`. */
  readonly recovered?: FormerSigners;
}

/**
 * Reads the configuration file. If there is none, creates its content from the etcd on this host. Adds the off-site
 * settings of the options. Changes nothing.
 *
 * @throws {AgentError} `CONFIG_INVALID` or `USAGE` for an existing file; `SETUP_REFUSED` if the settings of etcd are not enough for a
 *   configuration; as `findEtcd` and `applyOffsiteOptions`.
 */
export async function chooseConfig(
  session: Session,
  options: ConfigOptions,
  signal: AbortSignal,
): Promise<ChosenConfig> {
  const chosen = { ...(await readOrMake(session, options, signal)), extraFiles: [], missingSecrets: [] };
  if (options.backupsOnly === true && configuredKind(chosen.config).controlsEtcd)
    throw new AgentError(
      'USAGE',
      `${chosen.path} lets the agent control etcd. Set \`supervisor.kind: none\` there, and run \`lifeboat init\``,
    );
  return await applyOffsiteOptions(session, chosen, options);
}

type PlainConfig = Omit<ConfigToWrite, 'extraFiles' | 'missingSecrets'>;

async function readOrMake(
  session: Session,
  options: ConfigOptions,
  signal: AbortSignal,
): Promise<PlainConfig> {
  const path = resolve(session.surroundings.workingDirectory, session.configFile);
  const meshTls = certificatesOf(session, options);
  const target = targetOf(session, options);
  const wanted = { name: options.name, container: options.container, meshTls };
  if (options.unit === undefined && (await pathExists(path))) return await existing(path, wanted);
  const made = await makeFirstConfig(
    {
      target,
      programFile: session.surroundings.programFile,
      ...(options.backupsOnly === true ? { supervisor: 'none' } : {}),
      ...(options.name === undefined ? {} : { agentName: options.name }),
      ...(meshTls === undefined ? {} : { meshTls }),
    },
    path,
    signal,
  );
  const ownPath = configPathFor(path, made.etcd.unit);
  return (await pathExists(ownPath)) ? await existing(ownPath, wanted) : created(ownPath, made, options);
}

function targetOf({ surroundings }: Session, { unit, manifest, container }: ConfigOptions): EtcdTarget {
  if (manifest === undefined)
    return { ...(unit !== undefined && { unit }), ...(container !== undefined && { container }) };
  if (container !== undefined)
    throw new AgentError('USAGE', 'give either --manifest or --container, not both');
  if (unit !== undefined) throw new AgentError('USAGE', 'give either --manifest or --unit, not both');
  return { manifest: resolve(surroundings.workingDirectory, manifest) };
}

/** @throws {AgentError} `SETUP_UNSUPPORTED` for a pod that no kind of supervisor fits. */
function requireSupported({ pid, contained, isOrdinaryPod, staticPod, unknown }: FoundEtcd): void {
  if (isOrdinaryPod === true) {
    const message = `etcd in an ordinary pod is not supported, and process ${pid ?? '?'} runs in one. Kubernetes would start it again during a restore`;
    throw new AgentError('SETUP_UNSUPPORTED', message);
  }
  if (staticPod !== undefined && (contained || (pid === undefined && unknown.length > 0)))
    throw new AgentError('SETUP_UNSUPPORTED', `this static pod is not supported: ${unknown.join('; ')}`);
}

/** @throws {AgentError} `SETUP_UNSUPPORTED` or `SETUP_REFUSED` if the agent could only make backups of a container. */
function requireControl({ etcd: { pid, contained, container }, neighbours }: FirstConfig): void {
  if (container === undefined) {
    if (!contained) return;
    throw new AgentError(
      'SETUP_REFUSED',
      `process ${pid ?? '?'} runs in a container that neither Docker nor Podman shows to root, and such a container is not supported. Use \`lifeboat init --backups-only\`, or your own commands to stop and start it with \`supervisor.kind: command\``,
    );
  }
  const backupsOnly = `\`lifeboat init --backups-only --container ${container.name}\``;
  if (container.whyNoRestore !== undefined)
    throw new AgentError(
      'SETUP_UNSUPPORTED',
      `the container ${container.name} ${container.whyNoRestore}. Run it without that option, or use ${backupsOnly}`,
    );
  if (neighbours.length === 0) return;
  throw new AgentError(
    'SETUP_UNSUPPORTED',
    `other members of this cluster run in containers of this host, too (${neighbours.map(({ name }) => name).join(', ')}). An agent controls one container, so it could not restore them. Use ${backupsOnly}`,
  );
}

/** @throws {AgentError} `USAGE` if an option contradicts the file. */
async function existing(
  path: string,
  {
    name,
    container,
    meshTls,
  }: Record<'name' | 'container', string | undefined> & {
    readonly meshTls: ReturnType<typeof certificatesOf>;
  },
): Promise<PlainConfig> {
  // `readConfig` explains why a file is unreadable.
  const toleratesMixture = await readInputText(path, MAX_SETTINGS_BYTES).then(isRecoveryFile, () => false);
  const config = await readConfig(path, { identity: FUTURE_IDENTITY, toleratesMixture });
  const { agent, mesh } = config;
  if (name !== undefined && name !== agent.name) {
    const keys = dirname(identityFiles(agent.stateDir).keyFile);
    const advice = `To use --name ${name}, remove this file and the directory ${keys} first`;
    throw new AgentError('USAGE', `${path} has the name ${agent.name}. ${advice}`);
  }
  const present = configuredKind(config).etcdTarget.container;
  if (container !== undefined && container !== present) {
    const found = present === undefined ? 'names no container' : `is for the container ${present}`;
    const advice = `A host has one agent for containers. To use ${container} instead, remove this file first`;
    throw new AgentError('USAGE', `${path} ${found}. ${advice}`);
  }
  if (!isDeepStrictEqual({ ...mesh.tls, ...meshTls }, { ...mesh.tls })) {
    const advice = 'Set `mesh.tls` and `mesh.peers` in this file, or remove the file first';
    throw new AgentError('USAGE', `${path} does not use the files of --ca, --cert and --key. ${advice}`);
  }
  return { path, config, newText: undefined, remarks: [] };
}

function created(path: string, made: FirstConfig, { backupsOnly }: ConfigOptions): PlainConfig {
  const { etcd, yaml, draft, problems, unknown } = made;
  if (etcd.container === undefined) requireSupported(etcd);
  if (backupsOnly !== true) requireControl(made);
  const remarks = [...unknown, ...draft.open.map(({ key, why }) => `${key}: ${why}`)];
  if (problems.length > 0) {
    const message = `the settings of etcd are not enough for a configuration:\n${[...remarks, ...problems].join('\n')}`;
    throw new AgentError('SETUP_REFUSED', message);
  }
  const config = parseConfig(yaml, path, { identity: FUTURE_IDENTITY });
  const otherMembers = [...made.others, ...made.neighbours].map(({ name }) => name || '(new)');
  const found = { otherMembers, whyNoTestRestore: draft.testRestore.obstacle };
  return { path, config, newText: yaml, remarks, found };
}

function certificatesOf({ surroundings }: Session, { ca, cert, key }: ConfigOptions) {
  if (ca === undefined && cert === undefined && key === undefined) return undefined;
  if (ca === undefined || cert === undefined || key === undefined)
    throw new AgentError('USAGE', 'use --ca, --cert and --key together');
  const [caFile, certFile, keyFile] = [ca, cert, key].map((path) =>
    resolve(surroundings.workingDirectory, path),
  ) as [string, string, string];
  return { caFile, certFile, keyFile };
}
