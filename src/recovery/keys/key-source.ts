import type { PageFile } from '../../etcd/bbolt/page-file.ts';
import { etcdBucket } from '../../etcd/mvcc/buckets/etcd-bucket.ts';
import type { KeyRange } from '../../etcd/mvcc/changes/key-range.ts';
import { readChange, type ChangePlace } from '../../etcd/mvcc/changes/keyspace-entries.ts';
import type { LiveKey } from '../../etcd/mvcc/live-keys/live-key.ts';
import { liveKeys } from '../../etcd/mvcc/live-keys/live-keys.ts';

/** The keys and values of a snapshot, as they were at one revision. */
export interface KeySource {
  /** Live keys in key order, without their values. */
  readonly keys: (ranges: readonly KeyRange[], signal: AbortSignal) => AsyncIterable<SnapshotKey>;
  /** @throws {AgentError} `SNAPSHOT_DAMAGED` if the change is missing; `FILE_UNREADABLE`. */
  readonly read: (place: ChangePlace) => KeyAndValue;
}

/** `lease` is 0 if the key has no lease. */
export type SnapshotKey = Pick<LiveKey, 'key' | 'modRevision' | 'sub' | 'lease' | 'valueSizeBytes'>;

export interface KeyAndValue {
  readonly key: Buffer;
  readonly value: Buffer;
  /** 0 without a lease. */
  readonly lease?: bigint;
}

export interface KeySourceOptions {
  /** Default: the newest revision. */
  readonly revision?: number;
  /** See `LiveKeysOptions`. */
  readonly scratchDirectory: string;
}

/**
 * @throws {AgentError} `SNAPSHOT_NOT_A_DATABASE`, `SNAPSHOT_DAMAGED`, `FILE_UNREADABLE`. Reading
 * the keys throws the errors of `liveKeys`.
 */
export function keySourceOf(file: PageFile, options: KeySourceOptions): KeySource {
  const bucket = etcdBucket(file, 'key');
  return {
    keys: (ranges, signal) => liveKeys(file, { ...options, ranges }, signal),
    read: (place) => {
      const { bytes, head } = readChange(bucket, place);
      return {
        key: bytes.subarray(head.keyStart, head.keyEnd),
        value: bytes.subarray(head.valueStart, head.valueEnd),
        lease: head.lease,
      };
    },
  };
}
