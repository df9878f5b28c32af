import type { AgentError } from '../../base/agent-error.ts';
import type { LogSummary } from './log-summary.ts';
import type { Reading, RecordReader } from './record-reader.ts';
import type { SegmentFile } from './segment-file.ts';
import { isTornEnd, isUnwritten } from './torn-end.ts';
import { damagedWal } from './wal-errors.ts';

interface SegmentReading {
  readonly file: SegmentFile;
  readonly reader: RecordReader;
  /**
   * Only the newest segment may end in a torn record. etcd completes a segment before it starts the
   * next one.
   */
  readonly isNewest: boolean;
}

type NoRecord = Exclude<Reading, { kind: 'record' }>;

/**
 * Number of reads at the same offset before it counts as torn or damaged. A running etcd may be
 * writing there.
 */
const MAX_READS = 4;

/**
 * Reads one segment up to its last complete record.
 *
 * @returns True when a torn record follows.
 * @throws {AgentError} `WAL_DAMAGED`, `WAL_UNREADABLE` or `CANCELLED`.
 */
export async function readSegment(reading: SegmentReading, summary: LogSummary): Promise<boolean> {
  const { file, reader, isNewest } = reading;
  let reads = 0;
  let lastOffset = -1;
  for (;;) {
    const found = await readRecords(reading, summary);
    const { offset } = reader;
    if (!isNewest) {
      if (found.kind === 'end') return false;
      throw damageOf(file, offset, found);
    }
    const ending = await endingOf(file, offset, found);
    if (ending === 'clean') return false;
    reads = offset === lastOffset ? reads + 1 : 1;
    lastOffset = offset;
    if (reads < MAX_READS) file.forget();
    else if (ending === 'torn') return true;
    else throw damageOf(file, offset, found);
  }
}

/** Reads records until it finds the end or something else than a record. */
async function readRecords({ file, reader }: SegmentReading, summary: LogSummary): Promise<NoRecord> {
  for (;;) {
    const { offset } = reader;
    const found = reader.nextInMemory() ?? (await reader.next());
    if (found.kind !== 'record') return found;
    const problem = summary.add(found.record);
    if (problem !== undefined) throw damagedWal(file.path, offset, problem);
  }
}

/** Classifies the bytes after the last complete record of the newest segment. */
async function endingOf(
  file: SegmentFile,
  offset: number,
  found: NoRecord,
): Promise<'clean' | 'torn' | 'damaged'> {
  // Zeros at the next record and data after them: the disk wrote the sectors out of order.
  if (found.kind === 'end') return (await isUnwritten(file, offset)) ? 'clean' : 'torn';
  return (await isTornEnd(file, offset, found.broken)) ? 'torn' : 'damaged';
}

function damageOf(file: SegmentFile, offset: number, found: NoRecord): AgentError {
  return damagedWal(
    file.path,
    offset,
    found.kind === 'broken' ? found.broken.problem : 'the segment ends early',
  );
}
