import { LogSummary } from '../records/log-summary.ts';
import { parseState, type LogIdentity } from '../records/record-data.ts';
import { RecordReader, type WalRecord } from '../records/record-reader.ts';
import { withSegment } from '../records/segment-file.ts';
import { listSegments } from '../records/segments.ts';

/** How the oldest segment of a log came to be. */
export interface LogStart extends LogIdentity {
  /** False after etcd has removed a segment. */
  readonly isFirstSegment: boolean;
  /** etcd began the log on an empty disk, and no leader has written to it. */
  readonly isBlank: boolean;
  /** The log is blank, and its member has heard from a cluster that it did not found. */
  readonly isJoining: boolean;
  /**
   * The raft term in which the member first knew of a commit. It is 1 after a restore and for a
   * founder. A member that joins has the term of the leader that filled its log.
   */
  readonly term: number | undefined;
}

/**
 * Reads the first records of a log. Returns `undefined` if they do not name the member.
 *
 * @throws {AgentError} `WAL_UNREADABLE`, `WAL_DAMAGED` or `CANCELLED`.
 */
export async function readLogStart(directory: string, signal: AbortSignal): Promise<LogStart | undefined> {
  const [oldest, next] = await listSegments(directory);
  if (oldest === undefined) return undefined;
  return await withSegment(oldest.path, signal, async (file) => {
    const summary = new LogSummary(0);
    const reader = new RecordReader(file, { sum: undefined });
    const { term, latestTerm, isAtEnd } = await readUntilFilled(reader, summary);
    const isFirstSegment = oldest.sequence === 0;
    const isBlank = isFirstSegment && next === undefined && isAtEnd && !isFilled(summary);
    const isJoining = isBlank && term === undefined && latestTerm > 1;
    return summary.identity && { ...summary.identity, isFirstSegment, isBlank, isJoining, term };
  });
}

async function readUntilFilled(
  reader: RecordReader,
  summary: LogSummary,
): Promise<{ readonly term: number | undefined; readonly latestTerm: number; readonly isAtEnd: boolean }> {
  let term: number | undefined;
  let latestTerm = 0;
  while (term === undefined || !isFilled(summary)) {
    const found = reader.nextInMemory() ?? (await reader.next());
    if (found.kind !== 'record') return { term, latestTerm, isAtEnd: found.kind === 'end' };
    if (summary.add(found.record) !== undefined) break;
    latestTerm = termIn(found.record) ?? latestTerm;
    if (summary.commitIndex > 0) term ??= latestTerm;
  }
  return { term, latestTerm, isAtEnd: false };
}

function termIn({ type, data }: WalRecord): number | undefined {
  return type === 'state' ? parseState(data)?.term : undefined;
}

/**
 * A founder writes its members with term 1, and the first leader has term 2. A restore writes a
 * snapshot.
 */
function isFilled({ last, snapshotIndex }: LogSummary): boolean {
  return last.term > 1 || snapshotIndex > 0;
}
