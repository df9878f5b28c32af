import { dirname } from 'node:path';
import { writeDurably } from '../../base/files/durable-file.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { openPageFile, type PageFile } from '../../etcd/bbolt/page-file.ts';
import { diffKeys, isRepairable } from '../../etcd/mvcc/live-keys/diff-keys.ts';
import { BUDGET_BYTES, liveKeys } from '../../etcd/mvcc/live-keys/live-keys.ts';
import { readRequests, RequestWriter } from '../../etcd/wal/read/request-file.ts';

/** A key that a restored file has with another value than the replay, or lacks, or alone has. */
export interface WrongKey {
  readonly key: Buffer;
  /** In the restored file. 0 if it lacks the key. */
  readonly modRevision: number;
}

export interface KeysToCompare {
  readonly replayed: string;
  readonly restored: string;
  /** The file for the keys that `restore-keys` can repair. */
  readonly to: string;
}

export type WrongKeyCounts = Readonly<Record<'repairable' | 'ofLeases', number>>;

const REVISION_BYTES = 8;
/** An abort ends the thread. */
const NEVER = new AbortController().signal;

/** Blocks. Use it only in worker threads. */
async function findWrongKeys({ replayed, restored, to }: KeysToCompare): Promise<WrongKeyCounts> {
  using right = openPageFile(replayed);
  using wrong = openPageFile(restored);
  const options = { scratchDirectory: dirname(replayed), hashValues: true, budgetBytes: BUDGET_BYTES / 2 };
  const keysOf = (file: PageFile): ReturnType<typeof liveKeys> => liveKeys(file, options, NEVER);
  const counts = { repairable: 0, ofLeases: 0 };
  await writeDurably(to, async (file) => {
    const writer = new RequestWriter(file);
    for await (const difference of diffKeys(keysOf(right), keysOf(wrong))) {
      if (difference.kind === 'same' || difference.kind === 'rewritten') continue;
      counts[isRepairable(difference) ? 'repairable' : 'ofLeases'] += 1;
      if (!isRepairable(difference)) continue;
      const { key, modRevision } =
        'after' in difference ? difference.after : { ...difference.before, modRevision: 0 };
      const record = Buffer.concat([Buffer.alloc(REVISION_BYTES), key]);
      record.writeDoubleBE(modRevision);
      await writer.append([record]);
    }
  });
  return counts;
}

/** Reads what the job `find-wrong-keys` wrote, in key order. */
export async function* readWrongKeys(path: string): AsyncGenerator<WrongKey> {
  for await (const records of readRequests(path))
    for (const record of records)
      if (record !== undefined)
        yield { key: record.subarray(REVISION_BYTES), modRevision: record.readDoubleBE() };
}

/** The jobs that run in worker threads. */
export const PROOF_JOBS = { 'find-wrong-keys': findWrongKeys } as const satisfies Record<string, RunJob>;
