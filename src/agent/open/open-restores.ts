import type { Catalog } from '../../backup/catalog/catalog.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { crashPoints } from '../../base/tasks/crash-point.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import { directoriesOf, memberPathsOf } from '../../etcd/data-directory/paths.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import { hostFacts, type HostFacts } from '../../formats/recovery/host-facts.ts';
import { findLogEnd } from '../../health/member-data/find-log-end.ts';
import { readPortableOffsite } from '../../host/config/offsite/portable-offsite.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { findDifferences } from '../../host/discovery/mismatches/find-differences.ts';
import { findEtcdToStart } from '../../host/discovery/mismatches/next-settings.ts';
import { readSwitch } from '../../host/discovery/mismatches/read-switch.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import type { AgentList } from '../../mesh/invitation/agent-list.ts';
import type { AdmitHost, LocatedFile } from '../../mesh/mesh-options.ts';
import { openMesh, type Mesh } from '../../mesh/mesh.ts';
import { inspectNextStart } from '../../recovery/restore/inspect/inspect-next-start.ts';
import { encryptionMethods } from '../../recovery/restore/inspect/serve-encryption-keys.ts';
import { sweepStaging } from '../../recovery/restore/old-data/set-aside.ts';
import { askForOutcomes } from '../../recovery/restore/runner/ask-for-outcome.ts';
import type { OperationsOptions } from '../../recovery/restore/runner/operations-options.ts';
import { Operations } from '../../recovery/restore/runner/operations.ts';
import { restoreMethods } from '../../recovery/restore/runner/serve-peers.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { PeerCallAudit } from '../parts/peer-call-audit.ts';
import { PeerMethods } from '../parts/peer-methods.ts';
import { etcdOptions, hostIdentity, meshOptions, restoreSettings, settingsCheck } from '../parts/settings.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import type { LocalParts } from './open-local-parts.ts';
import { testRestoreFactory } from './open-test-restores.ts';

interface Restores {
  readonly operations: Operations;
  readonly methods: PeerMethods;
  readonly mesh: Mesh;
}

/** Reads the journals, opens the mesh, then continues the operations that this host coordinates. */
export async function openRestores(
  options: AgentOptions,
  base: LocalParts & Pick<AgentParts, 'testRestores' | 'agentList'>,
  opened: ShutdownStack,
): Promise<Restores> {
  const { config, environment, threadProgram, log } = options;
  const { audit, clock, verifications, catalog, supervisor, journalId, release } = base;
  const self = config.agent.name;
  const peerCalls = new PeerCallAudit(audit, clock);
  const methods = new PeerMethods(self, peerCalls);
  const restoreOptions: OperationsOptions = {
    ...base,
    stateDir: config.agent.stateDir,
    host: hostIdentity(config, { journalId, release, searchPath: environment.path }),
    findDifferences: (member, signal) => findDifferences(settingsCheck(config, supervisor), member, signal),
    skipsFsync: async (signal) =>
      (await readSwitch('unsafeNoFsync', settingsCheck(config, supervisor), signal)) === true,
    setupFacts: async (signal) => ({
      ...(await readSetupFacts(config, supervisor, signal)),
      ...(config.snapshots.log === undefined ? {} : { followsLog: true }),
    }),
    verifier: verifications.urgent,
    threadProgram,
    settings: restoreSettings(config, supervisor),
    testRestoreOf: testRestoreFactory(base.testRestores, base, methods.call),
    call: methods.call,
    download: async (download) => {
      await methods.requireMesh().download(download);
    },
    pass: crashPoints(environment.crash),
    log,
  };
  const operations = await Operations.open(restoreOptions);
  opened.onClose('operations', () => operations.close());
  await sweepStagingOf(options, operations);
  methods.serve({ ...restoreMethods(operations, restoreOptions), ...planningMethods(options, base) });
  const { agentList } = base;
  const mesh = await openMesh({
    ...meshOptions(config, { journalId, release }),
    ...(agentList === undefined ? {} : { admit: admitWithSettings(agentList, options) }),
    clock,
    log,
    onRequest: (peer, method, params, signal) => methods.answer(peer, method, params, signal),
    locateFile: (fileId, peer) =>
      locateSnapshot(catalog, fileId, () => peerCalls.recordDownload(peer, fileId)),
  });
  opened.onClose('mesh', () => mesh.close());
  methods.setMesh(mesh);
  await operations.resume();
  const takeoverAfterMs = config.restore.takeoverAfterSeconds * 1000;
  opened.repeat(askForOutcomes({ operations, call: methods.call, log, agent: self, takeoverAfterMs }));
  return { operations, methods, mesh };
}

function planningMethods(
  { config, threadProgram }: AgentOptions,
  { backup, supervisor, etcd, catalog, clock, verifications, applyLog }: LocalParts,
): Partial<PeerHandlers> {
  const settings = {
    check: settingsCheck(config, supervisor),
    connection: etcdOptions(config),
    stopsControlPlane: supervisor.controlPlane !== undefined,
    byHand: configuredKind(config).controlsEtcd ? undefined : { owner: config.etcd.owner },
  };
  const source = {
    files: memberPathsOf(config.etcd),
    verifier: verifications.urgent,
    applyLog,
    catalog,
    threadProgram,
  };
  const replays = new OneAtATime();
  const controlPlane = 'controlPlane' in config.supervisor ? config.supervisor.controlPlane : undefined;
  return {
    ...encryptionMethods({ catalog, controlPlane }),
    'host.replay': async (_peer, _params, signal) => await replays.run(() => findLogEnd(source, signal)),
    'member.copy': async (_peer, _params, signal) =>
      (await backup.copy({ trigger: 'restore' }, signal)).manifest,
    'host.next-start': async (_peer, request, signal) =>
      await inspectNextStart({ ...settings, etcd, catalog, threadProgram, clock }, request, signal),
  };
}

async function sweepStagingOf({ config, log }: AgentOptions, operations: Operations): Promise<void> {
  if (!configuredKind(config).controlsEtcd) return;
  const directories = directoriesOf(config.etcd);
  // An operation with an unreadable journal can continue after its repair.
  const { boundBy, known } = operations;
  const kept = [...(boundBy === undefined ? [] : [boundBy]), ...known.releasedIds];
  try {
    const swept = await sweepStaging(directories, kept);
    if (swept.length > 0) log.warn({ swept }, 'removed staging directories of ended operations');
  } catch (error) {
    log.error({ err: error }, 'cannot remove the staging directories of ended operations');
  }
}

/**
 * Finds a snapshot for a download by a peer. Returns `damaged` for a snapshot whose verification failed, so that the peer
 * can report the real reason instead of a missing snapshot.
 */
async function locateSnapshot(
  catalog: Catalog,
  fileId: string,
  record: () => Promise<void>,
): Promise<LocatedFile | 'damaged' | undefined> {
  const manifest = (await catalog.list()).find(({ id }) => id === fileId);
  if (manifest === undefined) return undefined;
  if (manifest.grade === 'failed') return 'damaged';
  await record();
  return { path: catalog.pathOf(manifest.id), sizeBytes: manifest.sizeBytes, sha256: manifest.sha256 };
}

/** Admits a host, and gives it the off-site settings. A host must be able to join also without them. */
function admitWithSettings(list: AgentList, { configFile, log }: AgentOptions): AdmitHost {
  return async (host) => {
    const agents = await list.admit(host);
    try {
      const offsite = await readPortableOffsite(configFile);
      return offsite === undefined ? { agents } : { agents, offsite };
    } catch (error) {
      log.warn(
        { peer: host.name, error: messageOf(error) },
        'cannot give the off-site settings to a new host',
      );
      return { agents };
    }
  };
}

/** Reads which members etcd's configuration names, also while etcd is stopped, and how agents are added. */
async function readSetupFacts(
  config: Config,
  supervisor: Supervisor,
  signal: AbortSignal,
): Promise<Pick<HostFacts, 'configuredMembers' | 'usesTokens'>> {
  // The check of the supervisor reports one that does not respond.
  const next = await findEtcdToStart(settingsCheck(config, supervisor), signal).catch(() => undefined);
  signal.throwIfAborted();
  const entries = next?.settings.initialCluster;
  const members =
    entries &&
    [...new Set(entries.map(({ name }) => name))].map((name) => ({
      name,
      peerUrls: entries.filter((entry) => entry.name === name).map(({ url }) => url),
    }));
  // A typing error in this setting must not make all facts of this host invalid.
  const { data: configuredMembers } = hostFacts.shape.configuredMembers.safeParse(members);
  return {
    ...(configuredMembers === undefined ? {} : { configuredMembers }),
    ...(config.mesh.tls?.isPinned === true ? { usesTokens: true } : {}),
  };
}
