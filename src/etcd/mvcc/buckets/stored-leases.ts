import { findBucket, rootBucket } from '../../bbolt/bucket.ts';
import type { Pair } from '../../bbolt/change-buckets.ts';
import { entries } from '../../bbolt/cursor.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { numberField } from '../../wal/requests/encode-protobuf.ts';

/** Returns the entries of the bucket `lease`, by the 16 hex digits of their IDs. */
export function readLeases(file: PageFile): Map<string, Pair> {
  const bucket = findBucket(rootBucket(file), 'lease');
  const leases = new Map<string, Pair>();
  for (const { key, value } of bucket === undefined ? [] : entries(bucket))
    leases.set(key.toString('hex'), { key, value });
  return leases;
}

/** etcd: server/lease/leasepb/lease.proto. */
export function leaseEntry(id: string, ttlSeconds: number): Pair {
  const value = Buffer.concat([numberField(1, BigInt(`0x${id}`)), numberField(2, ttlSeconds)]);
  return { key: Buffer.from(id, 'hex'), value };
}
