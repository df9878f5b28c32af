import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { lookAt } from '../../base/directory-access.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { CommittedEntries } from './committed-entries.ts';
import { parseCommit, parseEntry, parseSnapshot } from './record-data.ts';
import { RecordReader, type ChecksumChain, type Reading, type WalRecord } from './record-reader.ts';
import { FRAME_LENGTH_BYTES } from './record.ts';
import { openSegment, WINDOW_BYTES, type SegmentFile } from './segment-file.ts';
import { listSegments, type Segment } from './segments.ts';

/** Enough for the checksum in a state record, which ends most writes. */
const SEEN_BYTES = 64;

/**
 * - `more`: call `read` again.
 * - `end`: nothing more is written, or only a part of a record.
 * - `lost`: the bytes before the cursor are gone or others: etcd removed the segment, or the directory has another log.
 */
export type CursorStep = 'more' | 'end' | 'lost';

/**
 * Reads a log while etcd writes it, each record once. Holds no file open between two calls. After an error, a cursor
 * must not be used again.
 *
 * The methods throw `WAL_UNREADABLE`, `WAL_DAMAGED`, `DIRECTORY_UNRESPONSIVE` or `CANCELLED`.
 */
export class WalCursor {
  readonly entries: CommittedEntries;
  readonly #directory: string;
  readonly #window = Buffer.allocUnsafeSlow(WINDOW_BYTES);
  readonly #chain: ChecksumChain = { sum: undefined };
  #segment: Segment;
  #offset = 0;
  /** The bytes before the offset. */
  #seen = Buffer.alloc(0);

  /** Begins at `fromIndex`, or at the oldest of the segments if etcd has removed that entry. */
  constructor(directory: string, segments: readonly Segment[], fromIndex: number) {
    // etcd: server/storage/wal/wal.go, searchIndex. Entries in earlier segments are older or replaced.
    const segment = segments.findLast(({ firstIndex }) => firstIndex <= fromIndex) ?? segments[0];
    if (segment === undefined) throw new Error('a cursor needs a segment');
    this.entries = new CommittedEntries(fromIndex);
    this.#directory = directory;
    this.#segment = segment;
  }

  /** Whether `read` can find something. Reads a few bytes. */
  async hasNews(): Promise<boolean> {
    const expected = Buffer.concat([this.#seen, Buffer.alloc(FRAME_LENGTH_BYTES)]);
    const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
    return await lookAt(this.#directory, async () => {
      const file = await ifPresent(open(this.#segment.path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
      if (file === undefined) return true;
      try {
        const { bytesRead } = await file.read(
          this.#window,
          0,
          expected.length,
          this.#offset - this.#seen.length,
        );
        // etcd cuts the zeros off a segment before it begins the next one.
        return !this.#window.subarray(0, bytesRead).equals(expected);
      } finally {
        await file.close();
      }
    });
  }

  /** Passes about 1 MiB of records to `entries`. */
  async read(signal: AbortSignal): Promise<CursorStep> {
    return await lookAt(this.#directory, async () => {
      // Listed first: a segment is complete if it had a successor before the read.
      const segments = await listSegments(this.#directory);
      const position = segments.findIndex(({ path }) => path === this.#segment.path);
      if (position < 0) return 'lost';
      const file = await openSegment(this.#segment.path, signal, this.#window);
      try {
        if (!(await this.#bytesBefore(file)).equals(this.#seen)) return 'lost';
        const stop = await this.#readRecords(file);
        if (this.entries.isRewritten) return 'lost';
        return stop === 'record' ? 'more' : this.#leave(stop, segments[position + 1]);
      } finally {
        await file.close();
      }
    });
  }

  async #readRecords(file: SegmentFile): Promise<Reading['kind']> {
    const reader = new RecordReader(file, this.#chain, true, this.#offset);
    const endOffset = this.#offset + WINDOW_BYTES - 2 * SEEN_BYTES;
    let found: Reading;
    do {
      found = reader.nextInMemory() ?? (await reader.next());
      if (found.kind === 'record') this.#add(found.record);
    } while (found.kind === 'record' && reader.offset < endOffset);
    this.#offset = reader.offset;
    this.#seen = Buffer.from(await this.#bytesBefore(file));
    return found.kind;
  }

  #leave(stop: 'end' | 'broken', next: Segment | undefined): CursorStep {
    if (next === undefined) return 'end';
    if (stop === 'broken') {
      // The rest of this segment is damaged. The entries have a gap, and go on after it.
      this.entries.forgetWaiting();
      this.#chain.sum = undefined;
    }
    [this.#segment, this.#offset, this.#seen] = [next, 0, Buffer.alloc(0)];
    return 'more';
  }

  #add({ type, data }: WalRecord): void {
    const entry = type === 'entry' ? parseEntry(data) : undefined;
    if (entry !== undefined) this.entries.entry(entry);
    if (type === 'state') this.entries.commit(parseCommit(data) ?? 0);
    const snapshot = type === 'snapshot' ? parseSnapshot(data) : undefined;
    if (snapshot !== undefined) this.entries.snapshot(snapshot);
  }

  async #bytesBefore(file: SegmentFile): Promise<Buffer> {
    const sizeBytes = Math.min(SEEN_BYTES, this.#offset);
    return (await file.view(this.#offset - sizeBytes, sizeBytes)).subarray(0, sizeBytes);
  }
}
