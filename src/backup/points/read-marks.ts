import { asAgentError } from '../../base/errors/agent-error.ts';
import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/text/age.ts';
import type { ReachedPoint } from '../../formats/log/point.ts';
import { MAX_LOOK_DISTANCE_MS } from '../pieces/coverage.ts';
import { isWrite } from '../pieces/entry-kinds.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain, type EntryRun } from '../pieces/read-chain.ts';
import type { TimeInLog } from './choose-point.ts';

/** What the marks of one clock say about a time. */
export interface TimeReading extends TimeInLog {
  readonly clock: string;
  /** The link of the entry `index`. */
  readonly link: string | undefined;
  readonly unplaced: ReachedPoint['unplaced'];
  /** False for marks of release 0.2.0, which did not ask whether the member was current. */
  readonly isFullyRecorded: boolean;
}

/** Between the marks of two uploaders, a longer idle time can also be a difference of clocks. */
const MAX_HANDOVER_MS = 1000;

/**
 * Places a time by the marks of one source. Returns why they leave it uncertain, as a clause.
 *
 * @param pieces - The piece that covers the time or ends before it, then the others of its source.
 * @throws {AgentError} `LOG_GAP` if the first piece cannot be read.
 */
export async function readMarks(
  pieces: readonly [Piece, ...Piece[]],
  atMs: number,
  signal: AbortSignal,
): Promise<TimeReading | string> {
  const [start] = pieces;
  const scan = new MarkScan(start, atMs);
  const afterIndex = start.firstIndex - 1;
  for await (const run of readChain([start], { afterIndex, lastIndex: start.lastIndex }, signal))
    if (!scan.add(run, true)) return scan.result();
  if (scan.isIdle) return scan.result();
  try {
    for await (const run of readChain(pieces, { afterIndex: start.lastIndex, lastIndex: Infinity }, signal))
      if (!scan.add(run, false)) break;
  } catch (error) {
    if (asAgentError(error).code !== 'LOG_GAP') throw error;
  }
  return scan.result();
}

class MarkScan {
  readonly #start: Piece;
  readonly #atMs: number;
  /** The last run that was marked up to the time, and the run after it. */
  #before: EntryRun | undefined;
  #after: EntryRun | undefined;
  /** The last run that can have entries from before the time, and the writes up to its end. */
  #near: EntryRun | undefined;
  #writes = 0;

  constructor(start: Piece, atMs: number) {
    this.#start = start;
    this.#atMs = atMs;
  }

  /** Whether the agent confirmed that nothing followed the last mark of the piece until the time. */
  get isIdle(): boolean {
    const { lastMs = 0 } = this.#start;
    return this.#after === undefined && this.#atMs <= lastMs && lastMs > (this.#before?.atMs ?? Infinity);
  }

  /** Returns whether later runs matter. */
  add(run: EntryRun, isOfStart: boolean): boolean {
    if (isOfStart && (run.atMs ?? Infinity) <= this.#atMs) {
      [this.#before, this.#after, this.#near, this.#writes] = [run, undefined, undefined, 0];
      return true;
    }
    this.#after ??= run;
    if ((completeBefore(run) ?? 0) >= this.#atMs) return false;
    this.#near = run;
    this.#writes += run.entries.filter(isWrite).length;
    return run.atMs === undefined || (run.note !== undefined && this.#doubt() === undefined);
  }

  result(): TimeReading | string {
    const { entries: next = [], note } = this.#after ?? {};
    const { index, link } =
      this.#before === undefined
        ? { index: this.#start.firstIndex - 1, link: note?.link }
        : { index: endOf(this.#before), link: this.#before.link };
    const firstRequest = next.findIndex(({ request }) => request !== undefined);
    const quietIndex = index + (firstRequest < 0 ? next.length : firstRequest);
    const reading = { index, quietIndex, link, ...this.#source(), ...this.#unplaced(quietIndex) };
    return this.#doubt() ?? reading;
  }

  #source(): Pick<TimeReading, 'clock' | 'isFullyRecorded'> {
    const { clock = this.#start.source.name, note } = this.#before ?? this.#after ?? {};
    return { clock, isFullyRecorded: note !== undefined };
  }

  #unplaced(quietIndex: number): Pick<TimeReading, 'lastIndex' | 'unplaced'> {
    if (this.#near === undefined) return { lastIndex: quietIndex, unplaced: undefined };
    const unplaced =
      this.#writes === 0 ? undefined : { writes: this.#writes, revision: this.#near.revisionAtMost };
    return { lastIndex: endOf(this.#near), unplaced };
  }

  #doubt(): string | undefined {
    if (this.isIdle) return undefined;
    const { clock, isFullyRecorded } = this.#source();
    if (this.#atMs > (this.#start.lastMs ?? 0)) return this.#doubtBetweenPieces();
    const completeMs = this.#after?.clock === clock ? completeBefore(this.#after) : undefined;
    const lateMs = this.#atMs - Math.max(completeMs ?? 0, this.#completeAtMarkMs);
    return isFullyRecorded && lateMs > MAX_LOOK_DISTANCE_MS ? notCurrent(clock) : undefined;
  }

  get #completeAtMarkMs(): number {
    return this.#before?.note?.completeMs ?? 0;
  }

  #doubtBetweenPieces(): string | undefined {
    const [{ clock, isFullyRecorded }, after] = [this.#source(), this.#after];
    if (after?.afterMs === undefined || after.afterMs < this.#atMs)
      return `the times that ${clock} has recorded end before it`;
    if (this.#atMs - (completeBefore(after) ?? 0) > MAX_LOOK_DISTANCE_MS) return notCurrent(after.clock);
    const distancesMs = [this.#atMs - (this.#start.lastMs ?? 0), after.afterMs - this.#atMs];
    return after.clock === clock || !isFullyRecorded || isClearOfClocks(distancesMs)
      ? undefined
      : `it is between the recorded times of two clocks, those of ${clock} and ${after.clock}`;
  }
}

function isClearOfClocks(distancesMs: readonly number[]): boolean {
  return Math.max(...distancesMs) <= MAX_HANDOVER_MS || Math.min(...distancesMs) > MAX_CLOCK_DIFFERENCE_MS;
}

function notCurrent(agent: string): string {
  return `the member on ${agent} was not known to have all writes then`;
}

function completeBefore({ note, afterMs }: EntryRun): number | undefined {
  return note === undefined ? afterMs : note.completeBeforeMs;
}

function endOf({ entries }: EntryRun): number {
  return entries.at(-1)?.index ?? 0;
}
