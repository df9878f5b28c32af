import { AgentError } from '../../base/errors/agent-error.ts';
import { MAX_LOOK_DISTANCE_MS, stretchesOf } from '../pieces/coverage.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain, type EntryRun } from '../pieces/read-chain.ts';

// The times of writes, from the marks in the pieces of one chain.

/** The mark of one look. It dates the writes after the previous mark, up to `revisionAtMost`. */
export interface Mark {
  readonly index: number;
  readonly revisionAtMost: number;
  /** No write that the look found is older than this time. Missing after a gap. */
  readonly afterMs: number | undefined;
  readonly atMs: number;
}

/** `lifeboat changes` shows the times of writes in whole seconds. */
export const SECOND_MS = 1000;

/**
 * Returns the time of the writes of a look, in whole seconds. One second earlier, none of them was committed,
 * so that time is a state before them also by the marks of another host.
 */
export function timeOfMark({ afterMs, atMs }: Pick<Mark, 'afterMs' | 'atMs'>): number | undefined {
  if (afterMs === undefined || atMs - afterMs > MAX_LOOK_DISTANCE_MS) return undefined;
  return Math.floor(Math.min(atMs, afterMs + SECOND_MS) / SECOND_MS) * SECOND_MS;
}

/** Finds the times of writes. Reads only the pieces that have them. */
export class WriteTimes {
  readonly #pieces: readonly Piece[];
  readonly #signal: AbortSignal;
  #marks: AsyncGenerator<Mark> | undefined;
  #mark: Mark | undefined;
  #hasEnded = false;
  /** The pieces with a known last revision that the search has not passed, the oldest last. */
  readonly #ends: Piece[];

  constructor(pieces: readonly Piece[], signal: AbortSignal) {
    this.#pieces = pieces;
    this.#signal = signal;
    this.#ends = pieces
      .filter(({ revisionAtMost }) => revisionAtMost !== undefined)
      .sort((a, b) => b.lastIndex - a.lastIndex);
  }

  /** Returns the time of a revision, if it is known. Revisions must not fall between calls. */
  async of(revision: number): Promise<number | undefined> {
    while (!this.#hasEnded && (this.#mark?.revisionAtMost ?? 0) < revision) {
      const next = await (await this.#marksTowards(revision)).next();
      this.#hasEnded = next.done === true;
      this.#mark = next.done === true ? undefined : next.value;
    }
    return this.#mark && timeOfMark(this.#mark);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#marks?.return(undefined);
  }

  /** Skips the pieces that end before a revision. Returns their last index, or 0. */
  #passPiecesBefore(revision: number): number {
    let passedIndex = 0;
    while ((this.#ends.at(-1)?.revisionAtMost ?? Infinity) < revision)
      passedIndex = this.#ends.pop()?.lastIndex ?? 0;
    return passedIndex;
  }

  async #marksTowards(revision: number): Promise<AsyncGenerator<Mark>> {
    const passedIndex = this.#passPiecesBefore(revision);
    if (this.#marks !== undefined && passedIndex <= (this.#mark?.index ?? 0)) return this.#marks;
    await this.#marks?.return(undefined);
    return (this.#marks = marksAfter(this.#pieces, passedIndex, this.#signal));
  }
}

/** What the log knows about the revision at some time. */
export interface RevisionAround {
  /** The upper bound of the revision in the last mark before the time. */
  readonly before: number | undefined;
  /** Whether the log has a mark after the wanted time. */
  readonly goesOn: boolean;
}

/**
 * Returns the revision of the last mark before a time, and whether a later mark exists.
 *
 * @param isLater - Whether a mark near `timeMs` counts as later.
 */
export async function revisionAround(
  pieces: readonly Piece[],
  { timeMs, isLater }: { readonly timeMs: number; readonly isLater: (mark: Mark) => boolean },
  signal: AbortSignal,
): Promise<RevisionAround> {
  const passed = pieces
    .filter(({ lastMs = Infinity, revisionAtMost }) => lastMs < timeMs && revisionAtMost !== undefined)
    .sort((a, b) => a.lastIndex - b.lastIndex)
    .at(-1);
  let before = passed?.revisionAtMost;
  for await (const mark of marksAfter(pieces, passed?.lastIndex ?? 0, signal)) {
    if (isLater(mark)) return { before, goesOn: true };
    before = mark.revisionAtMost;
  }
  return { before, goesOn: false };
}

/** Yields the marks after an entry, the oldest first. Continues after gaps and damaged pieces. */
async function* marksAfter(
  pieces: readonly Piece[],
  index: number,
  signal: AbortSignal,
): AsyncGenerator<Mark> {
  const position = { index };
  for (let triedIndex = -1; ; triedIndex = Math.max(triedIndex, position.index)) {
    const stretch = stretchesOf(
      pieces.filter(({ firstIndex, lastIndex }) => lastIndex > position.index && firstIndex > triedIndex + 1),
    ).at(0);
    if (stretch === undefined) return;
    const afterIndex = Math.max(position.index, stretch.firstIndex - 1);
    // The first mark after a gap dates no write, because its revisions can be from the gap.
    const followsGap = afterIndex > position.index && afterIndex > 0;
    position.index = afterIndex;
    try {
      const runs = readChain(stretch.pieces, { afterIndex, lastIndex: stretch.lastIndex }, signal);
      yield* marksOf(runs, position, followsGap);
    } catch (error) {
      if (!(error instanceof AgentError) || error.code !== 'LOG_GAP') throw error;
    }
  }
}

async function* marksOf(
  runs: AsyncIterable<EntryRun>,
  position: { index: number },
  followsGap: boolean,
): AsyncGenerator<Mark> {
  let begun: Pick<Mark, 'afterMs'> | undefined = followsGap ? { afterMs: undefined } : undefined;
  let previousMs: number | undefined;
  for await (const { entries, afterMs, atMs, revisionAtMost, note } of runs) {
    position.index += entries.length;
    // A look can have several blocks, and only the last has a mark. The look before it does not
    // date the entries of a member that was behind, or those with which another history begins.
    begun ??= { afterMs: note === undefined ? (afterMs ?? previousMs) : note.completeBeforeMs };
    if (atMs === undefined || revisionAtMost === undefined) continue;
    yield { ...begun, index: position.index, atMs, revisionAtMost };
    [begun, previousMs] = [undefined, atMs];
  }
}
