import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { openPageFile } from '../../etcd/bbolt/page-file.ts';
import { readLiveFile } from '../../etcd/bbolt/read-live-file.ts';
import { idToHex } from '../../etcd/client/grpc-calls/wire-numbers.ts';
import { shownName } from '../../etcd/kubernetes/resources.ts';
import { visitChanges, type Visit } from '../../etcd/kubernetes/visit-changes.ts';
import { readLeases } from '../../etcd/mvcc/buckets/stored-leases.ts';
import type { RevivedKeys } from '../../formats/log/ended-leases.ts';

/** Kubernetes gives these keys a lease only to limit their age. Its locks have none. */
const HARMLESS = /^\/registry\/(events|masterleases|peerserverleases)\//;
const MAX_EXAMPLE_BYTES = 200;

export const LEASE_JOBS = {
  'list-leases': ({ path }: { readonly path: string }) => [...leasesOfLiveFile(path)],
  'find-revived-keys': findRevivedKeys,
} as const satisfies Record<string, RunJob>;

/** Returns the IDs of the leases in a database. etcd may be writing to it. */
export function leasesOfLiveFile(path: string): Set<string> {
  return readLiveFile(path, (file) => {
    const ids = new Set(readLeases(file).keys());
    file.requireUnchanged();
    return ids;
  });
}

/** Counts the keys of a snapshot whose lease has ended. Reads no key if none has. */
async function findRevivedKeys({
  path,
  livingIds,
  maxExamples,
}: {
  readonly path: string;
  readonly livingIds: readonly string[];
  readonly maxExamples: number;
}): Promise<RevivedKeys> {
  using file = openPageFile(path);
  const ended = readLeases(file);
  for (const id of livingIds) ended.delete(id);
  const keys = new Set<string>();
  const onChange: Visit['onChange'] = (key, { head: { lease } }) => {
    if (lease !== 0n && ended.has(idToHex(lease)) && !HARMLESS.test(key)) keys.add(key);
    else keys.delete(key);
  };
  // An abort ends the thread.
  if (ended.size > 0) await visitChanges(file, { onChange }, new AbortController().signal);
  const examples = [...keys].sort().slice(0, maxExamples);
  return { count: keys.size, examples: examples.map((key) => shownName(key.slice(0, MAX_EXAMPLE_BYTES))) };
}
