import type { Clock } from '../../base/clock.ts';
import type { ChainId } from '../../formats/log-piece.ts';
import { MAX_LOOK_DISTANCE_MS } from '../pieces/coverage.ts';
import {
  BLOCK_CONTENT_BYTES,
  digestOf,
  encodeBlock,
  type BlockMark,
  type LogBlock,
  type LogEntry,
} from '../pieces/log-block.ts';
import type { PieceWriter } from './piece-writer.ts';
import type { StoredPieces } from './stored-pieces.ts';

/** The last stored entry of a chain. */
export interface ChainEnd {
  readonly index: number;
  readonly term: number;
  readonly digest: string;
  readonly pieceName: string;
  /** Whether the entry's block has a mark, which tells since when the log has ended there. */
  readonly isMarked: boolean;
}

export interface AppenderParts {
  readonly pieces: StoredPieces;
  readonly writer: PieceWriter;
  readonly clock: Clock;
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
  readonly #parts: AppenderParts;
  /** The last time at which the log was known to end at the last mark. */
  #knownMs: number | undefined;
  /** Like `#knownMs`, but only from looks that also asked the member for its status. */
  #confirmedMs: number | undefined;
  /**
   * The last mark is the first after a pause, and the member may have had only a part of what it
   * missed. The time after that mark is not covered until the member gives a good answer.
   */
  #isCatchingUp = false;
  #batch: LogEntry[] = [];
  #batchBytes = 0;

  constructor(
    parts: AppenderParts,
    start: {
      readonly chain: ChainId;
      readonly end?: ChainEnd | undefined;
      readonly knownMs?: number | undefined;
    },
  ) {
    this.#parts = parts;
    this.chain = start.chain;
    this.end = start.end;
    this.isCompared = start.end === undefined;
    this.#knownMs = start.knownMs;
    this.#confirmedMs = start.knownMs;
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
      this.#batchBytes += ENTRY_BYTES + (entry.request?.length ?? 0);
    }
    return true;
  }

  /** Writes the remaining entries of a look, with its time. */
  async mark(atMs: number, revisionAtMost: number | undefined): Promise<void> {
    this.#isCatchingUp = !this.#isCatchingUp && atMs - (this.#knownMs ?? atMs) > MAX_LOOK_DISTANCE_MS;
    await this.#write({ atMs, revisionAtMost });
    this.#knownMs = atMs;
    if (!this.#isCatchingUp) this.#confirmedMs = atMs;
  }

  /** Notes that nothing followed the last entry at this time. */
  async noteUnchanged(atMs: number, wasAsked: boolean): Promise<void> {
    const { end } = this;
    if (end?.isMarked !== true) return;
    if (this.#parts.clock.now() < (this.#knownMs ?? 0) - MAX_LOOK_DISTANCE_MS) {
      // If the clock was set back, the open piece is closed: the times in a piece never fall.
      await this.#parts.writer.close();
      [this.end, this.#knownMs] = [{ ...end, isMarked: false }, undefined];
      return;
    }
    this.#knownMs = Math.max(atMs, this.#knownMs ?? 0);
    if (wasAsked) [this.#confirmedMs, this.#isCatchingUp] = [this.#knownMs, false];
    this.#parts.pieces.unchanged = { name: end.pieceName, untilMs: this.#knownMs };
  }

  /** Takes back the idle time since the member's last good answer: it can have been cut off. */
  noteUnwell(): void {
    const { end } = this;
    if (end?.isMarked !== true || this.#confirmedMs === undefined) return;
    this.#knownMs = this.#confirmedMs;
    this.#parts.pieces.unchanged = { name: end.pieceName, untilMs: this.#knownMs };
  }

  /** Whether an entry fits the last stored one: by digest, or by term if etcd has removed that. */
  #compare(entry: LogEntry): boolean {
    const { end } = this;
    if (end === undefined || entry.index < end.index) return true;
    this.isCompared = true;
    return entry.index === end.index ? digestOf(entry) === end.digest : entry.term >= end.term;
  }

  async #write(mark: BlockMark): Promise<void> {
    const { pieces, writer, clock, etcdVersion, requireSpace, onAppended } = this.#parts;
    const [first] = this.#batch;
    if (first === undefined) return;
    const previous = this.end?.index === first.index - 1 ? this.end : undefined;
    const nowMs = mark.atMs ?? clock.now();
    const afterMs = this.#endedUntilMs(nowMs);
    const block = encodeBlock(this.#batch, { ...mark, afterMs, previousDigest: previous?.digest });
    [this.#batch, this.#batchBytes] = [[], 0];
    if (previous === undefined || this.#endsPiece(nowMs, previous.isMarked)) await writer.close();
    await requireSpace(block.bytes.length);
    const header = { version: 1, ...this.chain, agent: pieces.name, etcdVersion: etcdVersion() } as const;
    const { name: pieceName } = await writer.append(block, header);
    const { lastIndex: index, lastTerm: term, lastDigest: digest } = block;
    this.end = { index, term, digest, pieceName, isMarked: mark.atMs !== undefined };
    onAppended(this.chain, block, previous === undefined);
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
