import { dirname, join } from 'node:path';
import type { KeepPolicy } from '../backup/catalog/keep-rules.ts';
import type { RetentionRule } from '../backup/catalog/retention.ts';
import type { HookCommand } from '../base/run-hook.ts';
import type { EtcdConnectionOptions } from '../etcd/client/connection-options.ts';
import type { LoginSettings } from '../etcd/client/read-login.ts';
import type { Config } from '../host/config/config-schema.ts';
import { parseEtcdConfigFile } from '../host/config/etcd-config-file.ts';
import { usesClientCertAuth } from '../host/discovery/client-cert-auth.ts';
import type { ProgramSources } from '../host/discovery/etcd-to-run.ts';
import type { SettingsCheck } from '../host/discovery/find-differences.ts';
import type { SupervisorOptions } from '../host/supervisor/open-supervisor.ts';
import type { Supervisor } from '../host/supervisor/supervisor.ts';
import type { MeshOptions } from '../mesh/mesh-options.ts';
import type { HostIdentity } from '../recovery/restore/inspect-host.ts';
import type { OperationsOptions } from '../recovery/restore/operations-options.ts';
import { nextStart } from './next-start.ts';

const START_SETTLE_MS = 300;

// Converts sections of the configuration into the options of each folder, and seconds into milliseconds.

export function etcdOptions({ etcd }: Config): EtcdConnectionOptions {
  return {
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

/** @param refuseStart - See `ProcessOptions`. Used only if the agent runs etcd itself. */
export function supervisorOptions(
  { supervisor, etcd, agent }: Config,
  refuseStart: () => Promise<string | undefined>,
): SupervisorOptions {
  const common = {
    holdFile: join(agent.stateDir, 'hold'),
    dataDir: etcd.dataDir,
    // Only checks that etcd starts. The gate checks that etcd keeps running.
    settleMs: START_SETTLE_MS,
    ...(etcd.walDir === undefined ? {} : { walDir: etcd.walDir }),
  };
  const stopTimeoutMs = supervisor.stopTimeoutSeconds * 1000;
  const startTimeoutMs = supervisor.startTimeoutSeconds * 1000;
  switch (supervisor.kind) {
    case 'systemd': {
      const { unit, systemctl } = supervisor;
      return {
        kind: 'systemd',
        unit,
        runtimeDir: dirname(agent.controlSocket),
        stopTimeoutMs,
        startTimeoutMs,
        ...common,
        ...(systemctl === undefined ? {} : { systemctl }),
      };
    }
    case 'process':
      return {
        kind: 'process',
        command: supervisor.command,
        stateDir: agent.stateDir,
        logFile: supervisor.logFile,
        stopTimeoutMs,
        restartBackoff: {
          firstMs: supervisor.restartBackoff.firstSeconds * 1000,
          longestMs: supervisor.restartBackoff.longestSeconds * 1000,
        },
        onAgentStop: supervisor.onAgentStop,
        refuseStart,
        ...common,
      };
    case 'command': {
      const { start, stop, status, hold, release, timeoutSeconds } = supervisor;
      return {
        kind: 'command',
        start,
        stop,
        status,
        timeoutMs: timeoutSeconds * 1000,
        stateDir: agent.stateDir,
        ...common,
        ...(hold === undefined ? {} : { hold }),
        ...(release === undefined ? {} : { release }),
      };
    }
  }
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
    ...etcdLaunch(config, facts.searchPath),
  };
}

/** Returns how etcd is started on this host. */
export function etcdLaunch({ etcd, supervisor }: Config, searchPath: string): ProgramSources {
  return {
    searchPath,
    ...(etcd.binary === undefined ? {} : { etcdPath: etcd.binary }),
    ...(supervisor.kind === 'systemd'
      ? { unit: { name: supervisor.unit, systemctl: supervisor.systemctl ?? 'systemctl' } }
      : {}),
    ...(supervisor.kind === 'process' ? { program: supervisor.command[0] ?? '' } : {}),
  };
}

export function settingsCheck(config: Config, supervisor: Supervisor): SettingsCheck {
  const { etcd, supervisor: how } = config;
  const systemctl = (how.kind === 'systemd' ? how.systemctl : undefined) ?? 'systemctl';
  return {
    configured: etcd,
    supervisor,
    discovery: { parseYaml: parseEtcdConfigFile, systemctl },
    nextStart: (signal) => nextStart(config, signal),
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
