import { findBucket, rootBucket } from '../bbolt/bucket.ts';
import { changeBuckets, type Pair } from '../bbolt/change-buckets.ts';
import { entries } from '../bbolt/cursor.ts';
import { openPageFile, type PageFile } from '../bbolt/page-file.ts';
import { readLiveFile } from '../bbolt/read-live-file.ts';
import { writeChanges } from '../bbolt/write-changes.ts';
import type { LogPosition } from '../wal/records/record-data.ts';
import { positionEntries } from './change-database.ts';

export interface MembershipToKeep {
  /** The database to change. No other process uses it. */
  readonly database: string;
  /** The database of the member. etcd may be writing to it. */
  readonly from: string;
  /** The last entry that `database` contains. */
  readonly logEnd: LogPosition;
}

/** The buckets with facts about the cluster of a database: its members, and the version that they agreed on. */
const CLUSTER_BUCKETS = ['members', 'members_removed', 'cluster'];
/** Since etcd 3.6. */
const STORAGE_VERSION = 'storageVersion';

/**
 * Gives a database the members and versions of another one, and a position in its log. So the database of a temporary etcd
 * becomes the database that the member would have.
 *
 * Blocks. Use it only in worker threads.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `FILE_UNREADABLE`; the file system's error.
 */
export function keepMembership({ database, from, logEnd }: MembershipToKeep): void {
  const kept = readLiveFile(from, (source) => {
    const buckets = CLUSTER_BUCKETS.map((name) => [name, pairsOf(source, name)] as const);
    const version = pairsOf(source, 'meta').filter(isStorageVersion);
    source.requireUnchanged();
    return { buckets, version };
  });
  using file = openPageFile(database);
  const position = positionEntries(logEnd);
  const others = pairsOf(file, 'meta').filter(
    (pair) => !isStorageVersion(pair) && !position.some(({ key }) => key.equals(pair.key)),
  );
  const meta = [...others, ...position, ...kept.version];
  const changes = changeBuckets(file, {
    ...Object.fromEntries(kept.buckets.map(([name, entries]) => [name, { action: 'replace', entries }])),
    meta: { action: 'replace', entries: meta },
  });
  writeChanges(database, changes);
}

function isStorageVersion({ key }: Pair): boolean {
  return key.toString() === STORAGE_VERSION;
}

function pairsOf(file: PageFile, name: string): Pair[] {
  const bucket = findBucket(rootBucket(file), name);
  return bucket === undefined
    ? []
    : [...entries(bucket)].map(({ key, value }) => ({ key: Buffer.from(key), value: Buffer.from(value) }));
}
