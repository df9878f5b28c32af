import { readLogStart, type LogStart } from '../../etcd/wal/read/read-start.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';

// A wiped member can start with its old ID, vote, and get the log of the next leader. Such a log is
// refilled: it has the history of the cluster, but can lack writes that the member acknowledged.
// Only a new leader fills a log again, so it starts in a later term than the lost one did.

/** Returns `undefined` if the log is missing or cannot be read. */
export async function findLogStart(walDir: string, signal: AbortSignal): Promise<LogStart | undefined> {
  return await readLogStart(walDir, signal).catch(() => {
    signal.throwIfAborted();
    return undefined;
  });
}

/**
 * False for restored data, for a copy of the recorded log, for a new member, and without a record.
 */
export function isRefilled(
  found: LogStart | undefined,
  { logStart: known }: Pick<LineageRecord, 'logStart'>,
): boolean {
  if (known === undefined || found?.term === undefined || !found.isFirstSegment) return false;
  return found.clusterId === known.clusterId && found.memberId === known.memberId && found.term > known.term;
}
