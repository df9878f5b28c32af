import { rename } from 'node:fs/promises';
import { logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { compareBesideKeys, compareReplayed, Uncertain } from '../../backup/points/compare-replayed.ts';
import { storePoint, type WrittenPoint } from '../../backup/points/make-point-snapshot.ts';
import type { Route } from '../../backup/points/point-bases.ts';
import { proofFilesOf, readWholeLog } from '../../backup/points/proof-files.ts';
import { readComparedState } from '../../backup/points/prove-log.ts';
import { replayLog, type ReplayedDatabase } from '../../backup/points/replay-log.ts';
import type { KeysToCompare, WrongKeyCounts } from '../../backup/points/wrong-keys.ts';
import { formatCounted } from '../../base/text/units.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import type { HeldSnapshot } from '../../formats/log/point.ts';
import type { ProofOrder, RestoreProof } from '../../formats/log/restore-proof.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { replayDiffers } from '../../host/temporary-etcd/checkpoints.ts';
import { bringHere } from './point-survey.ts';
import type { SourceTask } from './source-task.ts';
import { findRoutes } from './survivor-point.ts';

export type ProofVerdict = Omit<RestoreProof, 'operation' | 'at'>;

interface RestoreToProve {
  /** The point that was restored. */
  readonly restored: SnapshotManifest;
  readonly order: ProofOrder;
  readonly from: HeldSnapshot;
}

const PIN_REASON = 'needed to repair the data of a restore';

/**
 * Replays the log up to a point from the database of a member, and compares the two. After a
 * difference, stores the replay as a point, too, and pins both.
 *
 * @throws {AgentError} `REPLAY_MISMATCH` if the replay itself differs from what etcd did; the errors
 *   of `replayLog`.
 */
export async function proveRestore(
  task: SourceTask,
  { restored, order, from }: RestoreToProve,
): Promise<ProofVerdict> {
  const { points, catalog, onProgress, signal } = task;
  const base = await bringHere(task, from.base, from.holders);
  const leadsToEnd = ({ bases, lastIndex }: Route): boolean =>
    bases.length > 0 && lastIndex >= order.lastIndex;
  const pieces = (await findRoutes(task, base, leadsToEnd)).flatMap((route) => route.pieces);
  const log = { ...order, pieces, logEnd: proofFilesOf(catalog.pathOf(restored.id)).logEnd };
  const runs = readWholeLog(log, logStartOf(base), signal);
  const replay = { base, runs, target: 'end' as const, lastIndex: restored.consistentIndex, onProgress };
  await using replayed = await replayLog(points, replay, signal);
  if (replayed.revision !== restored.revision) {
    const found = `the replay is at revision ${replayed.revision}, but the member was at ${restored.revision}`;
    throw replayDiffers(replayed.index, found, replayed.checked);
  }
  onProgress({ phase: 'this is the last step' });
  const source = `a replay from snapshot ${base.id}`;
  const { keyCount, others } = await findDifferences(task, replayed, restored);
  if (keyCount === 0 && others.length === 0)
    return { outcome: 'passed', message: `${source} gives the same keys, leases and users` };
  const { id: replayedId } = await storeReplay(task, { base, replayed, restored });
  for (const id of [replayedId, restored.id]) await catalog.pin(id, PIN_REASON);
  const found = [
    keyCount === 0 ? [] : `the value of ${formatCounted(keyCount, 'key')} differs`,
    others,
  ].flat();
  return {
    outcome: 'failed',
    message: `${source} gives other data: ${found.join('; ')}`,
    repair: { restoredId: restored.id, replayedId, keys: [], hasMoreKeys: false, others },
  };
}

/** Other old values do not count, because a restore marks their revisions as compacted. */
async function findDifferences(
  { points, catalog, signal }: SourceTask,
  { database: replayed }: ReplayedDatabase,
  { id }: SnapshotManifest,
): Promise<{ readonly keyCount: number; readonly others: string[] }> {
  const restored = catalog.pathOf(id);
  const states = [
    await readComparedState(points, replayed, signal),
    await readComparedState(points, restored, signal),
  ] as const;
  if (compareReplayed(...states, new Uncertain()).length === 0) return { keyCount: 0, others: [] };
  const params: KeysToCompare = { replayed, restored, to: proofFilesOf(restored).wrongKeys };
  const job = { job: 'find-wrong-keys', params };
  const { repairable, ofLeases } = (await runInThread(points.threadProgram, job, {
    signal,
  })) as WrongKeyCounts;
  const leased = ofLeases === 0 ? [] : [`the lease of ${formatCounted(ofLeases, 'key')} differs`];
  return { keyCount: repairable, others: [...leased, ...compareBesideKeys(...states, new Uncertain())] };
}

async function storeReplay(
  { points, onProgress, signal }: SourceTask,
  {
    base,
    replayed,
    restored,
  }: Record<'base' | 'restored', SnapshotManifest> & { readonly replayed: ReplayedDatabase },
): Promise<SnapshotManifest> {
  const { index, revision, checked, etcdVersion } = replayed;
  const write = async (to: string): Promise<WrittenPoint> => {
    await rename(replayed.database, to);
    return {
      revision,
      etcdVersion,
      madeFrom: `snapshot ${base.id} and the log up to the point ${restored.id}`,
      replayCheck: {
        checkpoints: checked.count,
        uncheckedEntries: index - checked.index,
        isFullyRecorded: true,
      },
      atMs: Date.parse(restored.takenAt),
      ...(restored.logEnd && { logEnd: restored.logEnd }),
    };
  };
  return await storePoint(points, { base, write, onProgress }, signal);
}
