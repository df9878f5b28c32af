import { join } from 'node:path';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import type { UnappliedEntries } from '../../etcd/wal/read/copy-requests.ts';
import { readRequests } from '../../etcd/wal/read/request-file.ts';
import type { LogPosition } from '../../etcd/wal/records/record-data.ts';
import type { ReplayContext, ReplayRun } from './replay-types.ts';
import { openScratch } from './scratch.ts';

/**
 * Reads the end of a member's log for a replay, committed or not, and without replaced entries. All
 * entries get the term of the last one.
 *
 * @throws {AgentError} The errors of `copyRequests`, before the first entry.
 */
export async function* readMemberLog(
  { threadProgram }: Pick<ReplayContext, 'threadProgram'>,
  { scratchRoot, directory, afterIndex }: UnappliedEntries & { readonly scratchRoot: string },
  signal: AbortSignal,
): AsyncGenerator<ReplayRun, LogPosition> {
  await using scratch = await openScratch(scratchRoot, 0);
  const path = join(scratch.path, 'requests');
  const job = { job: 'save-requests', params: { path, directory, afterIndex } };
  const end = (await runInThread(threadProgram, job, { signal })) as LogPosition;
  let next = afterIndex + 1;
  for await (const requests of readRequests(path)) {
    const entries = requests.map((request, offset) => ({ index: next + offset, term: end.term, request }));
    next += entries.length;
    yield { entries, mayBeUncommitted: true };
  }
  return end;
}
