import { stat } from 'node:fs/promises';
import type { RunJob } from '../../../base/threads/serve-thread-job.ts';
import { openPageFile, type KeptState, type PageFile } from '../../../etcd/bbolt/page-file.ts';
import { readLiveFile } from '../../../etcd/bbolt/read-live-file.ts';
import { readKeyspaceFacts } from '../../../etcd/mvcc/buckets/keyspace-facts.ts';
import { readMembership } from '../../../etcd/mvcc/buckets/membership.ts';
import { countChangedKeys, type ChangesToCount } from '../../../etcd/mvcc/changes/changed-keys.ts';
import { verifyKeyspace } from '../../../etcd/mvcc/verify/verify-keyspace.ts';
import { checkLogin, type LoginToCheck } from './check-login.ts';
import { hashFileAndTrailer } from './trailer-hash.ts';

interface FileToRead {
  readonly path: string;
}

export interface FileToVerify extends FileToRead {
  /** Also compute the values that `etcdutl snapshot status` prints. */
  readonly withStatus: boolean;
  readonly state?: KeptState | undefined;
  readonly revision?: number;
}

/** The verification of such a file takes less time than the start of a thread. */
const SMALL_FILE_BYTES = 4 << 20;

/** The jobs that run in worker threads. They use blocking reads. */
export const VERIFICATION_JOBS = {
  // The next job reports a file that cannot be read.
  'is-small': async ({ path }: FileToRead) =>
    ((await stat(path).catch(() => undefined))?.size ?? 0) <= SMALL_FILE_BYTES,
  'hash-file': ({ path }: FileToRead, onBytes) => hashFileAndTrailer(path, onBytes),
  'verify-keyspace': ({ path, ...extent }: FileToVerify, onBytes) =>
    verifyKeyspace(path, { ...extent, onBytes }),
  'read-facts': ({ path }: FileToRead) => readLiveFile(path, unchanged(readKeyspaceFacts)),
  'read-facts-and-members': ({ path }: FileToRead) =>
    readLiveFile(
      path,
      unchanged((file) => ({ facts: readKeyspaceFacts(file), membership: readMembership(file) })),
    ),
  'count-changed-keys': ({ path, ...changes }: FileToRead & ChangesToCount) =>
    readLiveFile(path, (file) => countChangedKeys(file, changes)),
  'find-encryption-needs': async ({ path }: FileToRead) => {
    // Its schemas would add a third to the start of each thread.
    const { findEncryptionNeeds } = await import('../../../etcd/kubernetes/encryption-needs.ts');
    // The caller cancels by ending the thread.
    return await withPageFile(path, (file) => findEncryptionNeeds(file, new AbortController().signal));
  },
  'check-login': ({ path, login }: FileToRead & LoginToCheck) =>
    withPageFile(path, (file) => checkLogin(file, login)),
} as const satisfies Record<string, RunJob>;

async function withPageFile<T>(path: string, read: (file: PageFile) => Promise<T>): Promise<T> {
  using file = openPageFile(path);
  return await read(file);
}

function unchanged<T>(read: (file: PageFile) => T): (file: PageFile) => T {
  return (file) => {
    const result = read(file);
    file.requireUnchanged();
    return result;
  };
}
