import { findBucket, readValue, rootBucket } from '../bbolt/bucket.ts';
import type { BucketChange } from '../bbolt/change-buckets.ts';
import { entries } from '../bbolt/cursor.ts';
import type { PageFile } from '../bbolt/page-file.ts';

/** In the bucket `cluster`, since etcd 3.5: `{"target-version":"3.5.0","enabled":true}`. */
const DOWNGRADE = 'downgrade';

/** Returns the target of a downgrade that was enabled in this database and has not ended. */
export function readDowngrade(file: PageFile): string | undefined {
  const cluster = findBucket(rootBucket(file), 'cluster');
  const json = (cluster && readValue(cluster, DOWNGRADE))?.toString() ?? '';
  return json.includes('"enabled":true') ? /"target-version":"([0-9.]{1,32})"/.exec(json)?.[1] : undefined;
}

/**
 * Returns the change that cancels a downgrade. It concerned the old members. With it, etcd 3.5 exits
 * unless it is the target (etcd: membership/downgrade.go, mustDetectDowngrade), and later releases
 * stay at the cluster version of the target.
 */
export function cancelDowngrade(file: PageFile): { readonly cluster?: BucketChange } {
  const cluster = findBucket(rootBucket(file), 'cluster');
  if (cluster === undefined || readDowngrade(file) === undefined) return {};
  const kept = [...entries(cluster)].filter(({ key }) => key.toString() !== DOWNGRADE);
  return { cluster: { action: 'replace', entries: kept } };
}
