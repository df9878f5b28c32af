import { constants } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { lookAt } from '../../../base/disks/directory-access.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import {
  parseCommit,
  parseEntry,
  parseSnapshot,
  type LogPosition,
  type RaftEntry,
} from '../records/record-data.ts';
import { RecordReader, type ChecksumChain, type Reading, type WalRecord } from '../records/record-reader.ts';
import { FRAME_LENGTH_BYTES } from '../records/record.ts';
import { openSegment, SegmentFile, WINDOW_BYTES } from '../records/segment-file.ts';
import { listSegments, type Segment } from '../records/segments.ts';
import { hasLog } from '../records/wal-entries.ts';
import { requestForNewCluster } from '../requests/request-for-new-cluster.ts';

/** Enough for the checksum in a state record, which ends most writes. */
const SEEN_BYTES = 64;
const READ_FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/**
 * - `more`: call `read` again.
 * - `end`: nothing more is written, or only a part of a record.
 * - `lost`: the bytes before the cursor are gone or others: etcd removed the segment, or the directory has another log.
 */
export type CursorStep = 'more' | 'end' | 'lost';

/**
 * Reads a log while etcd writes it, each record once. Only `hold` keeps a file open. After an error, a cursor
 * must not be used again.
 *
 * The methods throw `WAL_UNREADABLE`, `WAL_DAMAGED`, `DIRECTORY_UNRESPONSIVE` or `CANCELLED`.
 */
export class WalCursor {
  readonly entries: CommittedEntries;
  /** Set if the last read was from the held file: the directory has no log, or another one. */
  removal: 'removed' | 'replaced' | undefined;
  #held: { readonly path: string; readonly file: FileHandle } | undefined;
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
    return await lookAt(this.#directory, async () => {
      const file = await ifPresent(open(this.#segment.path, READ_FLAGS));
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

  /** Keeps the segment open until `release`, because etcd still writes to it after its removal. */
  async hold(): Promise<void> {
    const { path } = this.#segment;
    if (this.#held?.path === path) return;
    const file = await lookAt(this.#directory, () => ifPresent(open(path, READ_FLAGS)));
    this.release();
    this.#held = file && { path, file };
  }

  release(): void {
    this.#held?.file.close().catch(() => undefined);
    this.#held = undefined;
  }

  /** Passes about 1 MiB of records to `entries`. */
  async read(signal: AbortSignal): Promise<CursorStep> {
    return await lookAt(this.#directory, async () => {
      const held = this.#held?.path === this.#segment.path ? this.#held : undefined;
      const isRemoved = held !== undefined && !(await hasLog(this.#directory));
      const step = isRemoved ? 'lost' : await this.#readListed(signal);
      this.removal = undefined;
      if (step !== 'lost' || held === undefined) return step;
      this.removal = isRemoved ? 'removed' : 'replaced';
      return await this.#readFile(new SegmentFile(held.path, held.file, signal, this.#window), undefined);
    });
  }

  async #readListed(signal: AbortSignal): Promise<CursorStep> {
    // Listed first: a segment is complete if it had a successor before the read.
    const segments = await listSegments(this.#directory);
    const position = segments.findIndex(({ path }) => path === this.#segment.path);
    if (position < 0) return 'lost';
    const file = await openSegment(this.#segment.path, signal, this.#window);
    try {
      return await this.#readFile(file, segments[position + 1]);
    } finally {
      await file.close();
    }
  }

  async #readFile(file: SegmentFile, next: Segment | undefined): Promise<CursorStep> {
    if (!(await this.#bytesBefore(file)).equals(this.#seen)) return 'lost';
    const stop = await this.#readRecords(file);
    if (this.entries.isRewritten) return 'lost';
    return stop === 'record' ? 'more' : this.#leave(stop, next);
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

/** An entry that no leader can replace. */
interface CommittedEntry extends LogPosition {
  /** See `requestForNewCluster`. */
  readonly request: Buffer | undefined;
}

/** Receives the records of a log in their order, and holds each entry back until it is known to be committed. */
export class CommittedEntries {
  /** The newest entry that was read, committed or not. */
  last: LogPosition | undefined;
  /** The index of the last snapshot record that was read. */
  snapshotIndex = 0;
  /** True if the log replaced an entry that its member had applied. `--force-new-cluster` does that. */
  isRewritten = false;
  readonly #fromIndex: number;
  /** Without a gap. */
  #waiting: CommittedEntry[] = [];
  #committed: CommittedEntry[] = [];
  #appliedIndex = 0;

  /** @param fromIndex - Earlier entries are left out. */
  constructor(fromIndex: number) {
    this.#fromIndex = fromIndex;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** A repeated index replaces that entry and all after it. */
  entry(entry: RaftEntry): void {
    const { index, term } = entry;
    this.isRewritten ||= index <= this.#appliedIndex;
    this.last = { index, term };
    const position = index - (this.#waiting[0]?.index ?? index);
    this.#waiting.length = position < 0 || position > this.#waiting.length ? 0 : position;
    if (index < this.#fromIndex) return;
    const request = requestForNewCluster(entry);
    this.#waiting.push({ index, term, request: request && Buffer.from(request) });
  }

  /** A state record. If it is ahead of the entries, it belongs to a snapshot from the leader, and not to them. */
  commit(index: number): void {
    if (index <= (this.last?.index ?? 0)) this.#release(index);
  }

  /** A snapshot from the leader replaces the entries that wait. A snapshot of the member itself is at one of them. */
  snapshot({ index, term }: LogPosition): void {
    this.snapshotIndex = index;
    const position = index - (this.#waiting[0]?.index ?? Infinity);
    if (position < 0) return;
    if (this.#waiting[position]?.term === term) this.#release(index);
    else this.forgetWaiting();
  }

  /**
   * What the member had applied before the last records were read. At rest, the last commit is only in etcd's memory.
   * The term proves that the entries in the file are those of that leader, and not older ones that it replaces.
   */
  applied({ index, term }: LogPosition): void {
    if (this.last === undefined || this.last.term < term) return;
    this.#appliedIndex = Math.max(this.#appliedIndex, Math.min(index, this.last.index));
    this.#release(index);
  }

  /** For records that cannot be read: they can have replaced these entries. */
  forgetWaiting(): void {
    this.#waiting = [];
  }

  /** Returns each committed entry once, the oldest first. There is a gap where the log has one. */
  take(): CommittedEntry[] {
    return this.#committed.splice(0);
  }

  #release(index: number): void {
    const count = index + 1 - (this.#waiting[0]?.index ?? Infinity);
    if (count > 0) for (const entry of this.#waiting.splice(0, count)) this.#committed.push(entry);
  }
}
