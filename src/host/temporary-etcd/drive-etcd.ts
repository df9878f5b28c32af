import { readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { systemClock } from '../../base/time/clock.ts';
import { lastKey } from '../../etcd/bbolt/cursor.ts';
import { openPageFile } from '../../etcd/bbolt/page-file.ts';
import { readLiveFile } from '../../etcd/bbolt/read-live-file.ts';
import { databaseOf, snapDirOf, walDirOf } from '../../etcd/data-directory/paths.ts';
import {
  readCompactionState,
  requireRevision,
  type CompactionState,
} from '../../etcd/mvcc/buckets/compaction-state.ts';
import { etcdBucket } from '../../etcd/mvcc/buckets/etcd-bucket.ts';
import { readKeyspaceFacts, readPosition } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import { readAuthState } from '../../etcd/mvcc/buckets/read-auth-state.ts';
import { saveRequests } from '../../etcd/wal/read/request-file.ts';
import { listSegments } from '../../etcd/wal/records/segments.ts';
import type { Checkpoint } from '../../formats/log/log-piece.ts';
import { AbsentLeader, type Follower } from './absent-leader.ts';
import { differenceFrom, type Revisions } from './checkpoints.ts';
import { nextStop, type Course } from './replay-round.ts';

interface Compacting {
  readonly dataDir: string;
  /** etcd must first finish the compaction of this revision. */
  readonly compactedRevision: number | undefined;
}

/** A temporary etcd that has applied its whole log, and the next round for it. */
export interface EtcdToDrive extends Course, Follower, Compacting {
  /** The raft indices of the stops. */
  readonly stops: readonly number[];
  readonly firstStop: number;
  /** Without it, etcd goes on to the last stop. */
  readonly revision: number | undefined;
}

export interface Driven extends Revisions {
  /** The number of the last stop that the database file has. */
  readonly stop: number;
  /** The revision of the last requested compaction. */
  readonly compactRevision: number;
}

const POLL_MS = 5;
/** An abort ends the thread. */
const NEVER = new AbortController().signal;

/**
 * Lets etcd apply a round, stop by stop, until its database file has the revision or the last stop.
 * Each step sends as many entries that can write as revisions are missing, so it never goes too far.
 * It ends early at a checkpoint that the database does not meet.
 *
 * Blocks. Use it only in worker threads.
 */
async function driveEtcd(etcd: EtcdToDrive): Promise<Driven> {
  const { dataDir, stops, revision: wanted = Infinity } = etcd;
  await awaitCompaction(etcd);
  await removeStoredSegments(dataDir);
  await using leader = new AbsentLeader(etcd);
  for (let stop = etcd.firstStop; ;) {
    const index = stops[stop] ?? 0;
    await leader.sendUpTo(index + 1);
    await until(() => storedIndex(dataDir) >= index);
    const checkpoint = etcd.checkpoints[stop];
    const state = readState(databaseOf(dataDir), checkpoint?.authRevision !== undefined);
    const { revision, authRevision, compactRevision } = state;
    const isLast = revision >= wanted || stop === stops.length - 1;
    if (isLast || differenceFrom(checkpoint, state) !== undefined)
      return { stop, revision, authRevision, compactRevision };
    stop = nextStop(etcd, stop, wanted - revision);
  }
}

async function awaitCompaction({ dataDir, compactedRevision }: Compacting): Promise<void> {
  if (compactedRevision === undefined) return;
  await until(() => readState(databaseOf(dataDir), false).finishedRevision >= compactedRevision);
}

/** etcd would remove them only each 30 s, in which a replay can write a gigabyte. */
async function removeStoredSegments(dataDir: string): Promise<void> {
  const [index, segments] = [storedIndex(dataDir), await listSegments(walDirOf({ dataDir }))];
  const firstNeeded = segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
  for (const { path } of segments.slice(0, Math.max(0, firstNeeded))) await rm(path);
}

async function until(isDone: () => boolean): Promise<void> {
  while (!isDone()) await systemClock.sleep(POLL_MS, NEVER);
}

/**
 * Returns an entry whose effects are all in the database file. etcd commits its database before it
 * writes a raft snapshot (etcd: etcdserver/server.go, snapshot). With `--snapshot-count=1`, the last one
 * is at most one entry behind, which is why an empty entry follows each stop.
 */
function storedIndex(dataDir: string): number {
  const indices = readdirSync(snapDirOf(dataDir)).map((name) => /-([0-9a-f]{16})\.snap$/.exec(name)?.[1]);
  return indices.reduce((highest, hex = '0') => Math.max(highest, Number.parseInt(hex, 16)), 0);
}

function readState(path: string, withAuth: boolean): Checkpoint & CompactionState {
  return readLiveFile(path, (file) => {
    const last = lastKey(etcdBucket(file, 'key'));
    const compaction = readCompactionState(etcdBucket(file, 'meta'));
    const newest = last === undefined ? 1 : requireRevision(last, 'the last key of the bucket "key"');
    const { consistentIndex: index = 0 } = readPosition(etcdBucket(file, 'meta'));
    const authRevision = withAuth ? Math.max(1, readAuthState(file).revision) : undefined;
    file.requireUnchanged();
    return { ...compaction, index, authRevision, revision: Math.max(newest, compaction.compactRevision) };
  });
}

/** The jobs that run in worker threads. */
export const REPLAY_JOBS = {
  'drive-etcd': driveEtcd,
  'await-compaction': awaitCompaction,
  'save-requests': saveRequests,
  'read-checkpoint': ({ path }: { readonly path: string }): Checkpoint => {
    const { index, revision, authRevision } = readState(path, true);
    return { index, revision, authRevision };
  },
  'read-base': ({ path }: { readonly path: string }) => {
    using file = openPageFile(path);
    return { ...readKeyspaceFacts(file), sizeBytes: file.sizeBytes };
  },
} as const satisfies Record<string, RunJob>;
