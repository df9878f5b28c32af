import { isIP } from 'node:net';
import { runInThread, type ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { openPageFile, type PageFile } from '../bbolt/page-file.ts';
import { findPrefixes } from './find-prefixes.ts';
import { visitChanges } from './visit-changes.ts';

/** A restore plan reads this many pages at each end of a database, whatever its size. */
const PAGES_SEARCHED = 4096;
const MAX_ADDRESSES = 64;

/**
 * Returns the addresses of the API servers that used a database last, or `undefined` if it is not
 * from Kubernetes. Each API server writes the key `masterleases/ADDRESS` every ten seconds
 * (kubernetes: pkg/controlplane/reconcilers/lease.go). The list is empty if they do not.
 *
 * @throws {AgentError} The errors of `visitChanges`.
 */
async function findApiServers(file: PageFile, signal: AbortSignal): Promise<string[] | undefined> {
  const prefixes = await findPrefixes(file, PAGES_SEARCHED, signal);
  if (prefixes.length === 0) return undefined;
  const leases = prefixes.map((prefix) => `${prefix}masterleases/`);
  // An expired lease counts, too: an API server that cannot reach etcd still runs.
  const addresses = new Set<string>();
  await visitChanges(
    file,
    {
      isNewestFirst: true,
      onChange: (key) => {
        const lease = leases.find((each) => key.startsWith(each));
        const address = lease === undefined ? '' : key.slice(lease.length);
        if (isIP(address) !== 0 && addresses.size < MAX_ADDRESSES) addresses.add(address);
      },
      isDone: (pageCount) => pageCount >= PAGES_SEARCHED,
    },
    signal,
  );
  return [...addresses].sort();
}

/** Runs `findApiServers` on a database file in a worker thread. */
export async function findApiServersOf(
  program: ThreadProgram,
  path: string,
  signal: AbortSignal,
): Promise<string[] | undefined> {
  const job = { job: 'find-api-servers', params: { path }, isUrgent: true };
  return (await runInThread(program, job, { signal })) as string[] | undefined;
}

/** The jobs that run in worker threads. */
export const API_SERVER_JOBS = {
  'find-api-servers': async ({ path }: { readonly path: string }) => {
    using file = openPageFile(path);
    // An abort ends the thread.
    return await findApiServers(file, new AbortController().signal);
  },
} as const satisfies Record<string, RunJob>;
