import type { Clock } from '../../base/time/clock.ts';
import type { ChainId, BlockNote } from '../../formats/log/log-piece.ts';
import { MAX_LOOK_DISTANCE_MS } from '../pieces/coverage.ts';
import {
  areInConflict,
  BLOCK_CONTENT_BYTES,
  digestOf,
  encodeBlock,
  indexOfLink,
  linkAfter,
  NO_REQUEST,
  type BlockMark,
  type LogBlock,
  type LogEntry,
} from '../pieces/log-block.ts';
import type { Standing } from './ask-member.ts';
import type { ClockSteps } from './clock-steps.ts';
import type { PieceWriter } from './piece-writer.ts';
import { ReplayRecord } from './replay-record.ts';
import type { StoredPieces } from './stored-pieces.ts';

/** The last stored entry of a chain. */
export interface ChainEnd {
  readonly index: number;
  readonly term: number;
  readonly digest: string;
  readonly link: string | undefined;
  readonly pieceName: string;
  /** Whether the entry's block has a mark, which tells since when the log has ended there. */
  readonly isMarked: boolean;
}

/** Where a chain goes on. For the times, see the fields of `ChainAppender`. */
export interface ChainStart {
  readonly chain: ChainId;
  readonly end?: ChainEnd | undefined;
  /** The note of the last stored block. */
  readonly note?: BlockNote | undefined;
  readonly knownMs?: number | undefined;
  readonly completeMs?: number | undefined;
}

/** A look that found entries. `standing` is that of the member at `startedMs`. */
export interface FinishedLook {
  readonly startedMs: number;
  readonly standing: Standing;
  readonly atMs: number;
  readonly revisionAtMost: number | undefined;
}

export interface AppenderParts {
  readonly pieces: StoredPieces;
  readonly writer: PieceWriter;
  readonly clock: Clock;
  readonly steps: ClockSteps;
  /** A piece is closed at about this size. */
  readonly pieceBytes: number;
  readonly etcdVersion: () => string | undefined;
  /** Throws if a block of this size must not be written. */
  readonly requireSpace: (sizeBytes: number) => Promise<void>;
  readonly onAppended: (chain: ChainId, block: LogBlock, isAfterGap: boolean) => void;
}

/** A piece is closed at this age, because retention removes only whole pieces. */
const PIECE_AGE_MS = 10 * 60_000;
/** The memory that an entry needs in addition to its request. */
const ENTRY_BYTES = 64;

/** Turns the committed entries of a member into the blocks and pieces of one chain. */
export class ChainAppender {
  readonly chain: ChainId;
  end: ChainEnd | undefined;
  /** Whether the member's log has shown that it continues the stored entries. */
  isCompared: boolean;
  readonly record: ReplayRecord;
  readonly #parts: AppenderParts;
  /** The last time at which the log was known to end at the last mark. */
  #knownMs: number | undefined;
  /** The written blocks have all writes that were acknowledged before this time. */
  #completeMs: number | undefined;
  /** Both times, without the looks that did not ask the member. */
  #confirmed: readonly [knownMs: number | undefined, completeMs: number | undefined];
  /** The last request that the member's log has before the end of the stored entries. */
  #comparedRequest: LogEntry[] = [];
  #batch: LogEntry[] = [];
  #batchBytes = 0;

  constructor(parts: AppenderParts, { chain, end, note, knownMs, completeMs }: ChainStart) {
    this.#parts = parts;
    this.chain = chain;
    this.end = end;
    this.isCompared = end === undefined;
    this.record = new ReplayRecord(note);
    this.#confirmed = [knownMs, completeMs];
    [this.#knownMs, this.#completeMs] = this.#confirmed;
    parts.steps.add(note?.repeated);
  }

  /** The last entry that `add` took and `mark` has not written. */
  get unmarkedIndex(): number | undefined {
    return this.#batch.at(-1)?.index;
  }

  get #lastIndex(): number {
    return this.unmarkedIndex ?? this.end?.index ?? 0;
  }

  /** Takes entries, and writes full blocks. Returns false if they are from another history than the stored ones. */
  async add(entries: readonly LogEntry[]): Promise<boolean> {
    for (const entry of entries) {
      if (!this.isCompared && !this.#compare(entry)) return false;
      const lastIndex = this.#lastIndex;
      if (entry.index <= lastIndex) continue;
      if (this.#batchBytes >= BLOCK_CONTENT_BYTES || entry.index > lastIndex + 1) await this.#write({});
      this.#batch.push(entry);
      this.record.addEntry(entry);
      this.#batchBytes += ENTRY_BYTES + (entry.request?.length ?? 0);
    }
    return true;
  }

  /** Writes the remaining entries of a look, with its time. */
  async mark({ startedMs, standing, atMs, revisionAtMost }: FinishedLook): Promise<void> {
    const completeMs = standing === 'current' ? startedMs : this.#completeMs;
    await this.#write(
      { atMs, revisionAtMost: this.record.isDisputed ? undefined : revisionAtMost },
      completeMs,
    );
    // The time after the mark is not covered if the member may have had only a part of the entries.
    const isLate = standing === 'behind' && atMs - (completeMs ?? -Infinity) > MAX_LOOK_DISTANCE_MS;
    this.#confirmed = [isLate ? undefined : atMs, completeMs];
    [this.#knownMs, this.#completeMs] = this.#confirmed;
  }

  /**
   * Notes that nothing followed the last entry at this time.
   *
   * @param standing - `leading`: the member was not asked, but it was the leader at its last answer.
   */
  async noteUnchanged(atMs: number, standing: Standing | 'leading'): Promise<void> {
    const { end } = this;
    if (end?.isMarked !== true) return;
    if (this.#parts.clock.now() < (this.#knownMs ?? 0)) {
      // If the clock was set back, the open piece is closed: the times in a piece never fall.
      await this.#parts.writer.close();
      this.#knownMs = undefined;
    }
    this.#knownMs = Math.max(atMs, this.#knownMs ?? 0);
    if (standing === 'unknown') return;
    this.#completeMs = atMs;
    if (standing === 'current') this.#confirmed = [this.#knownMs, atMs];
    this.#parts.pieces.unchanged = { name: end.pieceName, untilMs: atMs };
  }

  /** Takes back the idle time since the member's last good answer: it can have been cut off. */
  noteUnwell(): void {
    this.record.trail.forgetCheckpoints();
    const { end } = this;
    if (end?.isMarked !== true) return;
    [this.#knownMs, this.#completeMs] = this.#confirmed;
    this.#parts.pieces.unchanged = { name: end.pieceName, untilMs: this.#completeMs ?? 0 };
  }

  /** Whether an entry fits the last stored one: by its hashes, or by term if etcd removed that. */
  #compare(entry: LogEntry): boolean {
    const { end } = this;
    if (end === undefined) return true;
    if (entry.index <= end.index && entry.request !== undefined) this.#comparedRequest = [entry];
    if (entry.index === indexOfLink(end.link) && linkAfter(undefined, [entry]) !== end.link) return false;
    if (entry.index < end.index) return true;
    this.isCompared = true;
    if (entry.index > end.index) return entry.term >= end.term;
    return (
      digestOf(entry) === end.digest && !areInConflict(linkAfter(undefined, this.#comparedRequest), end.link)
    );
  }

  async #write(mark: BlockMark, completeMs?: number): Promise<void> {
    const { pieces, writer, clock, etcdVersion, requireSpace, onAppended } = this.#parts;
    const entries = this.#batch;
    const [first] = entries;
    if (first === undefined) return;
    const previous = this.end?.index === first.index - 1 ? this.end : undefined;
    const nowMs = mark.atMs ?? clock.now();
    const afterMs = this.#endedUntilMs(nowMs);
    const note = { ...this.#noteFor(entries, previous), completeMs };
    const block = encodeBlock(entries, { ...mark, afterMs, note, previousDigest: previous?.digest });
    [this.#batch, this.#batchBytes] = [[], 0];
    if (previous === undefined || this.#endsPiece(nowMs, previous.isMarked)) await writer.close();
    await requireSpace(block.bytes.length);
    const header = { version: 1, ...this.chain, agent: pieces.name, etcdVersion: etcdVersion() } as const;
    const { name: pieceName } = await writer.append(block, header);
    const { lastIndex: index, lastTerm: term, lastDigest: digest } = block;
    const link = linkAfter(note.link, entries);
    this.end = { index, term, digest, link, pieceName, isMarked: mark.atMs !== undefined };
    onAppended(this.chain, block, previous === undefined);
  }

  #noteFor(entries: readonly LogEntry[], previous: ChainEnd | undefined): BlockNote {
    const { steps, etcdVersion } = this.#parts;
    steps.check();
    const isFirst = entries[0]?.index === 1;
    return {
      ...this.record.noteFor(entries, etcdVersion()),
      link: isFirst ? NO_REQUEST : previous?.link,
      completeBeforeMs: isFirst || previous !== undefined ? this.#completeMs : undefined,
      repeated: steps.repeated.length === 0 ? undefined : steps.repeated,
    };
  }

  /** The last time at which the log still ended before the next block, if that is known. */
  #endedUntilMs(nowMs: number): number | undefined {
    return this.end?.isMarked === false || nowMs < (this.#knownMs ?? 0) ? undefined : this.#knownMs;
  }

  /**
   * Whether the open piece must end: after a pause, or because of its size or its age. Only the
   * first mark of a piece may follow a pause. Only a very large look is split between pieces.
   */
  #endsPiece(nowMs: number, isBetweenLooks: boolean): boolean {
    const { pieces, pieceBytes } = this.#parts;
    const { sizeBytes = 0, firstMs } = pieces.open?.summary ?? {};
    if (sizeBytes >= (isBetweenLooks ? 1 : 2) * pieceBytes) return true;
    if (firstMs === undefined) return false;
    return this.#hasPaused(nowMs) || (isBetweenLooks && nowMs - firstMs >= PIECE_AGE_MS);
  }

  #hasPaused(nowMs: number): boolean {
    const pauseMs = nowMs - (this.#knownMs ?? -Infinity);
    return pauseMs < 0 || pauseMs > MAX_LOOK_DISTANCE_MS;
  }
}
