import { join } from 'node:path';
import type { Catalog } from '../../backup/catalog/catalog.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { LineageStore } from '../../health/history/lineage-store.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { EmptyStartGuard } from '../../recovery/start-guard/empty-start-guard.ts';
import { OwnLog } from '../../recovery/start-guard/own-log.ts';
import { OwnStray } from '../../recovery/start-guard/own-stray.ts';
import { isChanged, reasonNotToStart } from '../../recovery/start-guard/start-guard.ts';
import { StartMarks } from '../../recovery/start-guard/start-marks.ts';
import type { AgentOptions } from '../parts/agent-options.ts';

interface StartGuardParts {
  readonly emptyStart: EmptyStartGuard;
  readonly startMarks: StartMarks;
  readonly stray: OwnStray;
  readonly ownLog: OwnLog | undefined;
  /** See `ProcessOptions`. */
  readonly startChecks: {
    readonly refuseStart: () => Promise<string | undefined>;
    readonly waitsForPeers: () => Promise<boolean>;
  };
}

/** Opens the parts that prevent a start of etcd on missing or foreign data. */
export async function openStartGuard(
  { config, environment }: Pick<AgentOptions, 'config' | 'environment'>,
  history: LineageStore,
  catalog: Catalog,
): Promise<StartGuardParts> {
  const { agent, etcd, mesh } = config;
  const { stateDir } = agent;
  const { emptyStartPermitDir, startsUnasked, controlsEtcd } = configuredKind(config);
  const ownLog = startsUnasked ? new OwnLog(etcd, history) : undefined;
  const startMarks = new StartMarks(etcd, {
    stateDir,
    cacheDir: environment.cacheDirectory,
    runtimeDir: emptyStartPermitDir,
  });
  if (!controlsEtcd) await startMarks.remove();
  // A removal of the package deletes the marks. The cluster can have been set up anew since then.
  if (ownLog !== undefined && (await startMarks.evidenceOfData()) === undefined) await ownLog.forget();
  const emptyStart = new EmptyStartGuard({
    directories: etcd,
    memberName: etcd.memberName,
    peerUrls: etcd.peerUrls,
    peers: mesh.peers.map(({ name }) => name),
    own: () => ownEvidence(config, { history, startMarks, catalog }),
    ownLog,
    isNewMember: async () => (await ownLog?.isOfNewMember(await startMarks.lastMemberId())) === true,
  });
  const refuseStart = (): Promise<string | undefined> =>
    reasonNotToStart({
      directories: etcd,
      stateDir,
      history: history.record,
      isHeld: () => pathExists(join(stateDir, 'hold')),
      emptyStart,
    });
  const startChecks = { refuseStart, waitsForPeers: () => emptyStart.mayBeNewHost() };
  return { emptyStart, startMarks, stray: new OwnStray(etcd, history), ownLog, startChecks };
}

/** Returns why this host knows that it had data of etcd before. */
async function ownEvidence(
  { agent }: Config,
  known: { readonly history: LineageStore; readonly startMarks: StartMarks; readonly catalog: Catalog },
): Promise<string | undefined> {
  const { clusterId } = known.history.record;
  if (clusterId !== undefined) return `this host was in cluster ${clusterId}`;
  const marked = await known.startMarks.evidenceOfData();
  if (marked !== undefined) return marked;
  if (await isChanged(agent.stateDir)) return 'a restore or a rejoin has changed this host';
  let stored: SnapshotManifest[];
  try {
    stored = await known.catalog.list();
  } catch (error) {
    return `it is unknown whether this host had data, because its snapshots cannot be read: ${messageOf(error)}`;
  }
  const taken = stored.find((manifest) => manifest.agent === agent.name && manifest.trigger !== 'import');
  return taken === undefined ? undefined : `snapshot ${taken.id} was taken on this host`;
}
