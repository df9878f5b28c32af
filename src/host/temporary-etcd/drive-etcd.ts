import { readdirSync } from 'node:fs';
import { request } from 'node:http';
import { systemCodeOf } from '../../base/agent-error.ts';
import { systemClock } from '../../base/clock.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { lastKey } from '../../etcd/bbolt/cursor.ts';
import { openPageFile } from '../../etcd/bbolt/page-file.ts';
import { readLiveFile } from '../../etcd/bbolt/read-live-file.ts';
import { databaseOf, snapDirOf } from '../../etcd/data-directory/paths.ts';
import { readCompactionState, requireRevision } from '../../etcd/mvcc/compaction-state.ts';
import { etcdBucket } from '../../etcd/mvcc/etcd-bucket.ts';
import { readKeyspaceFacts, readPosition } from '../../etcd/mvcc/keyspace-facts.ts';
import { readAuthState } from '../../etcd/mvcc/read-auth-state.ts';
import { numberField } from '../../etcd/wal/encode-protobuf.ts';
import { shortId } from '../../etcd/wal/new-log.ts';
import { saveRequests } from '../../etcd/wal/request-file.ts';
import type { Checkpoint } from '../../formats/log-piece.ts';
import { differenceFrom, type Revisions } from './checkpoints.ts';
import { nextStop, type Course } from './replay-round.ts';

/** A temporary etcd without a leader, whose log is committed up to the entry after `firstStop`. */
export interface EtcdToDrive extends Course {
  readonly dataDir: string;
  readonly peerSocket: string;
  readonly ids: { readonly cluster: string; readonly member: string; readonly absent: string };
  /** The raft indices of the stops. */
  readonly stops: readonly number[];
  readonly firstStop: number;
  /** Without it, etcd goes on to the last stop. */
  readonly revision: number | undefined;
  readonly finishesCompaction: boolean;
}

export interface Driven extends Revisions {
  /** The number of the last stop that the database file has. */
  readonly stop: number;
}

const POLL_MS = 5;
/** An abort ends the thread. */
const NEVER = new AbortController().signal;

/**
 * Lets etcd apply its log, stop by stop, until its database file has the revision or the last stop.
 * Each step commits as many entries that can write as revisions are missing, so it never goes too far.
 * It ends early at a checkpoint that the database does not meet.
 *
 * Blocks. Use it only in worker threads.
 */
async function driveEtcd(etcd: EtcdToDrive): Promise<Driven> {
  const { dataDir, stops, revision: wanted = Infinity } = etcd;
  for (let stop = etcd.firstStop; ;) {
    const index = stops[stop] ?? 0;
    if (stop !== etcd.firstStop) await commit(etcd, index + 1);
    await until(() => storedIndex(dataDir) >= index);
    const checkpoint = etcd.checkpoints[stop];
    const { revision, authRevision } = readState(databaseOf(dataDir), checkpoint?.authRevision !== undefined);
    const driven = { stop, revision, authRevision };
    if (differenceFrom(checkpoint, driven) !== undefined) return driven;
    if (revision < wanted && stop < stops.length - 1) {
      stop = nextStop(etcd, stop, wanted - revision);
      continue;
    }
    if (etcd.finishesCompaction) await until(() => !readState(databaseOf(dataDir), false).isCompacting);
    return driven;
  }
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

function readState(path: string, withAuth: boolean): Checkpoint & { readonly isCompacting: boolean } {
  return readLiveFile(path, (file) => {
    const last = lastKey(etcdBucket(file, 'key'));
    const { compactRevision, finishedRevision } = readCompactionState(etcdBucket(file, 'meta'));
    const newest = last === undefined ? 1 : requireRevision(last, 'the last key of the bucket "key"');
    const { consistentIndex: index = 0 } = readPosition(etcdBucket(file, 'meta'));
    const authRevision = withAuth ? Math.max(1, readAuthState(file).revision) : undefined;
    file.requireUnchanged();
    return {
      index,
      authRevision,
      revision: Math.max(newest, compactRevision),
      isCompacting: finishedRevision < compactRevision,
    };
  });
}

/** raft: raftpb/raft.proto, MsgHeartbeat. */
const HEARTBEAT = 8;
/** Each step needs a term above those of the elections that etcd 3.4 has tried since the last step. */
const TERMS_PER_ENTRY = 2n ** 24n;

/** Commits more entries with a heartbeat in the name of the absent voter. A new start would take far longer. */
async function commit({ peerSocket, ids }: EtcdToDrive, index: number): Promise<void> {
  const heartbeat = Buffer.concat([
    numberField(1, HEARTBEAT),
    numberField(2, BigInt(`0x${ids.member}`)),
    numberField(3, BigInt(`0x${ids.absent}`)),
    numberField(4, BigInt(index) * TERMS_PER_ENTRY),
    numberField(8, index),
  ]);
  for (;;) {
    try {
      await post(peerSocket, shortId(ids.cluster), heartbeat);
      return;
    } catch (error) {
      // etcd is still starting, or has ended. The caller notices the latter, and reports its log.
      if (systemCodeOf(error) === undefined) throw error;
      await systemClock.sleep(POLL_MS, NEVER);
    }
  }
}

/** etcd: etcdserver/api/rafthttp/http.go, pipelineHandler. */
function post(socketPath: string, clusterId: string, message: Buffer): Promise<void> {
  const headers = {
    'X-Etcd-Cluster-ID': clusterId,
    'X-Server-Version': '3.4.0',
    'X-Min-Cluster-Version': '3.0.0',
  };
  return new Promise((resolve, reject) => {
    request({ socketPath, path: '/raft', method: 'POST', headers, agent: false }, (response) => {
      response.resume();
      if (response.statusCode === 204) resolve();
      else
        reject(
          new Error(`the temporary etcd refused a heartbeat with the status ${response.statusCode ?? 0}`),
        );
    })
      .on('error', reject)
      .end(message);
  });
}

/** The jobs that run in worker threads. */
export const REPLAY_JOBS = {
  'drive-etcd': driveEtcd,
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
