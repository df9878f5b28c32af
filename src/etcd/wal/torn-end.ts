import { RECORD_HEAD_BYTES, type BrokenRecord } from './record-reader.ts';
import { FRAME_LENGTH_BYTES } from './record.ts';
import type { SegmentFile } from './segment-file.ts';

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
export async function isUnwritten(file: SegmentFile, offset: number): Promise<boolean> {
  return await file.isZero(offset, offset + SEARCH_BYTES);
}

/**
 * Reports whether a broken record at `offset` of the newest segment is the result of a crash during
 * a write. In that case the file ends inside the record, nothing follows it, or one of its sectors
 * was never written. etcd has not acknowledged such a record. Everything else is damage, and etcd
 * refuses to start on it.
 */
export async function isTornEnd(file: SegmentFile, offset: number, broken: BrokenRecord): Promise<boolean> {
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
