import type { KeepPolicy } from '../../backup/catalog/retention/keep-rules.ts';
import type { RetentionRule } from '../../backup/catalog/retention/retention.ts';
import type { RemoteSettings } from '../../backup/stores/remote/remote-settings.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { HookCommand } from '../../base/processes/run-hook.ts';
import type { EtcdConnectionOptions } from '../../etcd/client/connection/connection-options.ts';
import type { LoginSettings } from '../../etcd/client/connection/read-login.ts';
import { readProxyVariables } from '../../host/config/load/proxy-variables.ts';
import { parseEtcdConfigFile } from '../../host/config/of-etcd/etcd-config-file.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { SettingsCheck } from '../../host/discovery/mismatches/find-differences.ts';
import { bcryptCostOf, findEtcdToStart } from '../../host/discovery/mismatches/next-settings.ts';
import { usesClientCertAuth } from '../../host/discovery/mismatches/read-switch.ts';
import type { ProgramSources } from '../../host/discovery/programs/etcd-to-run.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import type { ReplayContext } from '../../host/temporary-etcd/replay-types.ts';
import type { MeshOptions } from '../../mesh/mesh-options.ts';
import type { HostIdentity } from '../../recovery/restore/inspect/inspect-host.ts';
import type { OperationsOptions } from '../../recovery/restore/runner/operations-options.ts';

// Converts sections of the configuration into the options of each folder, and seconds into milliseconds.

export function etcdOptions(config: Config): EtcdConnectionOptions {
  const { etcd } = config;
  return {
    findAddress: configuredKind(config).container?.findAddress,
    endpoint: etcd.endpoint,
    requestTimeoutMs: etcd.requestTimeoutSeconds * 1000,
    ...(etcd.tls === undefined ? {} : { tls: etcd.tls }),
    ...(etcd.auth === undefined ? {} : { auth: etcd.auth }),
  };
}

export function loginSettings(config: Config, supervisor: Supervisor): LoginSettings {
  const { auth, tls } = config.etcd;
  return {
    usesClientCertAuth: (signal) => usesClientCertAuth(settingsCheck(config, supervisor), signal),
    ...(auth === undefined ? {} : { auth }),
    ...(tls?.certFile === undefined ? {} : { certFile: tls.certFile }),
  };
}

interface AgentFacts {
  readonly journalId: string;
  readonly release: string;
  readonly searchPath: string;
}

export function hostIdentity(config: Config, facts: AgentFacts): HostIdentity {
  const { agent, etcd } = config;
  return {
    agent: agent.name,
    ...facts,
    memberName: etcd.memberName,
    peerUrls: etcd.peerUrls,
    dataDir: etcd.dataDir,
    ...(etcd.walDir === undefined ? {} : { walDir: etcd.walDir }),
    ...programSources(config, facts.searchPath),
    isReadOnly: !configuredKind(config).controlsEtcd,
    bootUnit: (signal) => configuredKind(config).bootUnit(signal),
  };
}

/** Returns where the agent looks for the etcd program. */
function programSources(config: Config, searchPath: string): ProgramSources {
  const { binary } = config.etcd;
  return {
    searchPath,
    ...(binary === undefined ? {} : { etcdPath: binary }),
    startProgram: (signal) => configuredKind(config).startProgram(signal),
  };
}

export function settingsCheck(config: Config, supervisor: Supervisor): SettingsCheck {
  const kind = configuredKind(config);
  return {
    configured: config.etcd,
    supervisor,
    discovery: { parseYaml: parseEtcdConfigFile, systemctl: kind.systemctl },
    nextStart: (signal) => kind.nextStart(signal),
  };
}

/** How a replay of the log runs its temporary etcd. */
export function replaySettings(
  config: Config,
  supervisor: Supervisor,
  searchPath: string,
): Pick<ReplayContext, 'launch' | 'bcryptCost' | 'stallMs'> {
  return {
    launch: programSources(config, searchPath),
    bcryptCost: async (signal) => {
      // Unreadable settings must not prevent a recovery.
      const next = await findEtcdToStart(settingsCheck(config, supervisor), signal).catch(() => undefined);
      signal.throwIfAborted();
      return next && bcryptCostOf(next.launch);
    },
    stallMs: config.snapshots.stallSeconds * 1000,
  };
}

/** Which snapshots of this host and of others to keep. */
export function retentionSettings({ snapshots }: Config): Pick<RetentionRule, 'keep' | 'keepReceived'> {
  return { keep: keepPolicyOf(snapshots.keep), keepReceived: 1 };
}

/** Converts the rules of `snapshots.keep` or `snapshots.offsite.keep`. */
export function keepPolicyOf({ within, ...counts }: Config['snapshots']['keep']): KeepPolicy {
  return { ...counts, ...(within === undefined ? {} : { withinMs: givenTimeSpanMs(within) }) };
}

function givenTimeSpanMs(text: string): number {
  return Number(text.slice(0, -1)) * (text.endsWith('h') ? 3_600_000 : 86_400_000);
}

/** Converts a hook from the configuration. */
export function hookCommand(hook: {
  readonly command: readonly string[];
  readonly timeoutSeconds: number;
}): HookCommand {
  return { command: hook.command, timeoutMs: hook.timeoutSeconds * 1000 };
}

function hookCommands({
  preStop,
  postRestore,
  onFailure,
}: Config['restore']): NonNullable<OperationsOptions['settings']['hooks']> {
  return {
    ...(preStop === undefined ? {} : { preStop: hookCommand(preStop) }),
    ...(postRestore === undefined ? {} : { postRestore: hookCommand(postRestore) }),
    ...(onFailure === undefined ? {} : { onFailure: hookCommand(onFailure) }),
  };
}

export function restoreSettings(config: Config, supervisor: Supervisor): OperationsOptions['settings'] {
  const { restore, etcd } = config;
  return {
    login: loginSettings(config, supervisor),
    gateTimeoutMs: restore.gateTimeoutSeconds * 1000,
    peerGraceMs: restore.peerGraceSeconds * 1000,
    hooks: hookCommands(restore),
    ...(etcd.owner === undefined ? {} : { newDataDirOwner: etcd.owner }),
  };
}

export function meshOptions(
  { agent, mesh }: Config,
  identity: { readonly journalId: string; readonly release: string },
): Omit<MeshOptions, 'clock' | 'log' | 'onRequest' | 'locateFile'> {
  return {
    self: agent.name,
    ...identity,
    listen: mesh.listen,
    peers: mesh.peers,
    ...(mesh.tls === undefined ? {} : { tls: mesh.tls }),
    ...(mesh.secretFile === undefined ? {} : { secretFile: mesh.secretFile }),
    heartbeatMs: mesh.heartbeatSeconds * 1000,
    requestTimeoutMs: mesh.requestTimeoutSeconds * 1000,
  };
}

/** Returns the store of `snapshots.offsite`, with the proxies of this process. */
export function remoteSettingsOf({
  s3,
  directory,
}: NonNullable<Config['snapshots']['offsite']>): RemoteSettings {
  if (s3 !== undefined) return { s3: { ...s3, proxyVariables: readProxyVariables() } };
  if (directory !== undefined) return { directory };
  throw new AgentError('CONFIG_INVALID', '`snapshots.offsite` has neither `s3` nor `directory`');
}
