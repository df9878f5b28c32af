import { orTimeout } from '../../base/time/time-limit.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import type { KeyspaceFacts } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { isInFuture } from '../catalog/ranking/dates.ts';
import { describeFacts } from '../catalog/ranking/state-beside-keys.ts';
import { databaseFacts } from '../catalog/verify/database-facts.ts';
import { canBeLatest, isVerified } from '../catalog/verify/grade.ts';
import type { BackupContext } from './backup-context.ts';
import { collectFiles, hasAllFiles } from './collect-files.ts';

/** A snapshot that has everything up to this entry of the member's log. */
export interface SavedUpTo extends Pick<MemberStatus, 'raftAppliedIndex'> {
  readonly id: string;
}

/** A member that needs longer for its first chunk gets a snapshot, which has its own limit. */
const COMMIT_TIMEOUT_MS = 10_000;

/**
 * Whether the newest verified snapshot of this agent has the state of the member: its keys, and also its
 * users, roles, leases and alarms, which do not raise the revision, and the included files. Returns false
 * if that is unknown. Ignores imported snapshots and points in time, because they are not from the member.
 *
 * @param saved - The last snapshot since the start of the agent.
 */
export async function isUnchanged(
  context: BackupContext,
  { status, saved }: { readonly status: MemberStatus; readonly saved: SavedUpTo | undefined },
  signal: AbortSignal,
): Promise<boolean> {
  const { catalog, settings, clock } = context;
  const newest = (await catalog.list()).find(
    (manifest) => isVerified(manifest) && manifest.agent === settings.agent && manifest.trigger !== 'import',
  );
  // A new snapshot replaces a wrong date, and its age is known. The member of a disputed one can be repaired.
  if (newest === undefined || isInFuture(newest, clock.now()) || !canBeLatest(newest)) return false;
  if (newest.revision !== status.revision || newest.clusterId !== status.clusterId) return false;
  return (
    (await hasHistoryAndFiles(context, newest)) &&
    // Logins and elections are also entries of the log.
    (isAtIndex(newest, { status, saved }) || (await isStateOfFile(context, newest, signal)))
  );
}

async function hasHistoryAndFiles(context: BackupContext, newest: SnapshotManifest): Promise<boolean> {
  return (await context.histories?.isPresent(newest)) !== false && (await hasIncludedFiles(context, newest));
}

function isAtIndex(
  newest: SnapshotManifest,
  { status, saved }: { readonly status: MemberStatus; readonly saved: SavedUpTo | undefined },
): boolean {
  // etcd answers a client before it counts the entry as applied. It never counts a leader's
  // snapshot.
  if (status.raftIndex !== status.raftAppliedIndex) return false;
  const savedIndex = saved?.id === newest.id ? saved.raftAppliedIndex : undefined;
  return [savedIndex, newest.consistentIndex].includes(status.raftAppliedIndex);
}

/** A file that is gone needs no new snapshot: the old one has more. */
async function hasIncludedFiles(
  { catalog, settings: { include = [] } }: BackupContext,
  { id }: SnapshotManifest,
): Promise<boolean> {
  if (include.length === 0) return true;
  const stored = await catalog.includedFiles(id).catch(() => undefined);
  const present = await collectFiles({ include, directory: catalog.directory });
  return stored !== undefined && hasAllFiles(stored.files, present.files);
}

async function isStateOfFile(
  context: BackupContext,
  newest: SnapshotManifest,
  signal: AbortSignal,
): Promise<boolean> {
  const present = await readPresentFacts(context, signal).catch(() => undefined);
  signal.throwIfAborted();
  if (present?.revision !== newest.revision) return false;
  const isSameAuth = present.auth.digest === (await context.catalog.authOf(newest))?.digest;
  return isSameAuth && describeFacts(databaseFacts(present)) === describeFacts(newest);
}

async function readPresentFacts(
  { etcd, settings, verifier, isMemberRunning }: BackupContext,
  signal: AbortSignal,
): Promise<KeyspaceFacts | undefined> {
  if (!(await isMemberRunning())) return undefined;
  // etcd writes its file in batches. It writes the open batch before it begins a snapshot stream.
  const stream = etcd.snapshot(orTimeout(signal, COMMIT_TIMEOUT_MS));
  try {
    await stream[Symbol.asyncIterator]().next();
  } finally {
    stream.cancel();
  }
  return await verifier.readFacts(databaseOf(settings.dataDir), signal);
}
