import { lookAt } from '../../../base/disks/directory-access.ts';
import { LogSummary } from '../records/log-summary.ts';
import type { LogIdentity } from '../records/record-data.ts';
import { RecordReader } from '../records/record-reader.ts';
import { openSegment } from '../records/segment-file.ts';
import { listSegments } from '../records/segments.ts';
import { damagedWal } from '../records/wal-errors.ts';

/**
 * Reads which member of which cluster wrote a log. Reads only the beginning of the newest segment,
 * because every segment begins with this metadata.
 *
 * @param directory - `member/wal` of the data directory, or etcd's `--wal-dir`.
 * @throws {AgentError} `WAL_UNREADABLE`, `WAL_DAMAGED`, `DIRECTORY_UNRESPONSIVE` or `CANCELLED`.
 */
export async function readLogIdentity(directory: string, signal: AbortSignal): Promise<LogIdentity> {
  return await lookAt(directory, () => readNow(directory, signal));
}

async function readNow(directory: string, signal: AbortSignal): Promise<LogIdentity> {
  const newest = (await listSegments(directory)).at(-1);
  const file = await openSegment(newest?.path ?? directory, signal);
  try {
    const reader = new RecordReader(file, { sum: undefined });
    const summary = new LogSummary(newest?.firstIndex ?? 0);
    while (summary.identity === undefined) {
      const { offset } = reader;
      const found = await reader.next();
      if (found.kind === 'broken') throw damagedWal(file.path, offset, found.broken.problem);
      const problem =
        found.kind === 'end' ? 'the segment contains no metadata record' : summary.add(found.record);
      if (problem !== undefined) throw damagedWal(file.path, offset, problem);
    }
    return summary.identity;
  } finally {
    await file.close();
  }
}
