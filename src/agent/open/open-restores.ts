import type { Catalog } from '../../backup/catalog/catalog.ts';
import { crashPoints } from '../../base/crash-point.ts';
import { OneAtATime } from '../../base/one-at-a-time.ts';
import { directoriesOf, memberPathsOf } from '../../etcd/data-directory/paths.ts';
import type { PeerHandlers } from '../../formats/peer-methods.ts';
import { findLogEnd } from '../../health/member-data/find-log-end.ts';
import { findDifferences } from '../../host/discovery/find-differences.ts';
import { readSwitch } from '../../host/discovery/read-switch.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import type { LocatedFile } from '../../mesh/mesh-options.ts';
import { openMesh, type Mesh } from '../../mesh/mesh.ts';
import { askForOutcomes } from '../../recovery/restore/ask-for-outcome.ts';
import { inspectNextStart } from '../../recovery/restore/inspect-next-start.ts';
import type { OperationsOptions } from '../../recovery/restore/operations-options.ts';
import { Operations } from '../../recovery/restore/operations.ts';
import { encryptionMethods } from '../../recovery/restore/serve-encryption-keys.ts';
import { restoreMethods } from '../../recovery/restore/serve-peers.ts';
import { sweepStaging } from '../../recovery/restore/set-aside.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { PeerCallAudit } from '../parts/peer-call-audit.ts';
import { PeerMethods } from '../parts/peer-methods.ts';
import { etcdOptions, hostIdentity, meshOptions, restoreSettings, settingsCheck } from '../parts/settings.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { admitWithSettings } from './admit-host.ts';
import type { LocalParts } from './open-local-parts.ts';
import { testRestoreFactory } from './open-test-restores.ts';
import { readSetupFacts } from './setup-facts.ts';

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
