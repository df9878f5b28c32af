import type { AgentError } from '../../../base/errors/agent-error.ts';
import type { LogSummary } from './log-summary.ts';
import { RECORD_HEAD_BYTES, type BrokenRecord, type Reading, type RecordReader } from './record-reader.ts';
import { FRAME_LENGTH_BYTES } from './record.ts';
import type { SegmentFile } from './segment-file.ts';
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

/**
 * etcd: server/storage/wal/decoder.go, minSectorSize. Disks write a sector completely or not at
 * all.
 */
const SECTOR_BYTES = 512;
/**
 * The range after the last record that is searched for later writes. It is larger than the data
 * that etcd writes between two syncs. Reading all 64 MB of preallocated zeros would displace other
 * data from the page cache.
 */
const SEARCH_BYTES = 4 << 20;

/** Reports whether only preallocated zeros follow from `offset`. */
async function isUnwritten(file: SegmentFile, offset: number): Promise<boolean> {
  return await file.isZero(offset, offset + SEARCH_BYTES);
}

/**
 * Reports whether a broken record at `offset` of the newest segment is the result of a crash during
 * a write. In that case the file ends inside the record, nothing follows it, or one of its sectors
 * was never written. etcd has not acknowledged such a record. Everything else is damage, and etcd
 * refuses to start on it.
 */
async function isTornEnd(file: SegmentFile, offset: number, broken: BrokenRecord): Promise<boolean> {
  if (!(await file.reaches(broken.end))) return broken.hasValidStart;
  const start = offset + FRAME_LENGTH_BYTES;
  const headEnd = start + RECORD_HEAD_BYTES;
  // Without a valid start, the record size is not reliable: the range could include complete
  // records.
  const { hasValidStart, end } = broken;
  if (await isUnwritten(file, hasValidStart ? end : headEnd)) return true;
  const lastSector = hasValidStart ? end - SECTOR_BYTES : headEnd;
  let sector = Math.ceil(start / SECTOR_BYTES) * SECTOR_BYTES;
  for (; sector <= lastSector; sector += SECTOR_BYTES) {
    if (await file.isZero(sector, sector + SECTOR_BYTES)) return true;
  }
  return false;
}
