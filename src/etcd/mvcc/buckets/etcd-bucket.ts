import { AgentError } from '../../../base/errors/agent-error.ts';
import { findBucket, rootBucket, type Bucket } from '../../bbolt/bucket.ts';
import type { PageFile } from '../../bbolt/page-file.ts';

/**
 * Returns a bucket that every etcd database has.
 *
 * @throws {AgentError} `SNAPSHOT_NOT_A_DATABASE` when it is missing; the errors of `findBucket`.
 */
export function etcdBucket(file: PageFile, name: 'key' | 'meta'): Bucket {
  const bucket = findBucket(rootBucket(file), name);
  if (bucket !== undefined) return bucket;
  throw new AgentError(
    'SNAPSHOT_NOT_A_DATABASE',
    `the file has no bucket "${name}", so it is not an etcd database`,
  );
}
