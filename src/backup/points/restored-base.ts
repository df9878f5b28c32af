import { runInThread } from '../../base/threads/run-in-thread.ts';
import type { Generation } from '../../formats/cluster/generation.ts';
import type { ChainId, PieceSummary } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { isRestoredBase } from '../catalog/ranking/base-index.ts';
import { copyThatEarlierReleasesDate } from '../catalog/ranking/dates.ts';
import { NO_REQUEST } from '../pieces/log-block.ts';
import { composeManifest } from '../take/compose-manifest.ts';
import { finishDatabase, includedFilesOf } from './finish-database.ts';
import type { PointContext } from './point-context.ts';
import { copyBase } from './replay-log.ts';

interface RestoredCluster {
  readonly restore: Generation;
  /** The chain that the member continues. */
  readonly chain: ChainId;
  /** All pieces of this host. */
  readonly pieces: readonly PieceSummary[];
}

/**
 * Stores the database with which a restored cluster began, as a snapshot of that cluster. A
 * snapshot of the member would come seconds later, and leave a gap. Does nothing if this host lacks
 * the restored snapshot, or did not follow the cluster from its beginning.
 *
 * @throws {AgentError} `NO_SPACE`, and the errors of `copyBase` and `finishDatabase`.
 */
export async function storeRestoredBase(
  context: PointContext,
  cluster: RestoredCluster,
  signal: AbortSignal,
): Promise<void> {
  const { catalog, threadProgram, log } = context;
  const { members, restoredRevision, revisionBump = 0 } = cluster.restore;
  const base = findSource(await catalog.list(), cluster);
  if (base === undefined || members === undefined) return;
  using _lock = catalog.use(base.id);
  await catalog.requireSpace(base.sizeBytes);
  const draft = await catalog.createDraft();
  try {
    const [path, revision, onProgress] = [draft.path, restoredRevision + revisionBump, (): void => undefined];
    await copyBase(context, { base, to: path, onProgress }, signal);
    const params = { path, members, raiseRevisionTo: revisionBump > 0 ? revision : undefined };
    await runInThread(threadProgram, { job: 'restore-database', params }, { signal });
    const file = await finishDatabase(
      context,
      { path, revision, baseBytes: base.sizeBytes, onProgress },
      signal,
    );
    const manifest = manifestOf(context, { ...cluster, base }, file);
    await draft.publish(manifest, await includedFilesOf(context, base, manifest));
    await catalog.verifiedFiles.addPublished(manifest);
    log.info({ id: manifest.id, from: base.id }, 'stored the restored snapshot as the first base of the log');
  } finally {
    await draft.discard();
  }
}

function findSource(
  all: readonly SnapshotManifest[],
  { restore, chain, pieces }: RestoredCluster,
): SnapshotManifest | undefined {
  const own = pieces.filter(({ clusterId }) => clusterId === chain.clusterId);
  const isFirstHistory =
    own.some(({ firstIndex }) => firstIndex === 1) && own.every(({ origin }) => origin === chain.origin);
  if (!isFirstHistory || all.some((each) => each.clusterId === chain.clusterId && isRestoredBase(each)))
    return undefined;
  return all.find(({ id, grade }) => id === restore.snapshotId && grade !== 'failed');
}

function manifestOf(
  { agent, clock }: PointContext,
  { restore, chain, base }: RestoredCluster & { readonly base: SnapshotManifest },
  { keyspace, ...file }: Awaited<ReturnType<typeof finishDatabase>>,
): SnapshotManifest {
  const { operation, clusterId, members = [], finishedAt } = restore;
  const member = members.find((each) => each.agent === agent);
  const note = `The data with which restore ${operation} began the cluster, from snapshot ${base.id}.`;
  const { etcdVersion } = base;
  const { durationMs: _, ...manifest } = composeManifest(
    { settings: { agent, memberName: member?.name ?? agent }, clock },
    {
      file: { ...file, ...copyThatEarlierReleasesDate(), hasTrailer: true, note },
      verification: { grade: 'hashed', by: 'structure verified after the copy' },
      keyspace,
      status: undefined,
      identity: { clusterId, ...(etcdVersion === undefined ? {} : { etcdVersion }) },
      trigger: 'restore',
      startedMs: Date.parse(finishedAt),
    },
  );
  return { ...manifest, history: { origin: chain.origin, index: members.length, link: NO_REQUEST } };
}
