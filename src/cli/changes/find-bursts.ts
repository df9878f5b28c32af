import type { KeyChange } from '../../formats/log/changes.ts';
import { commonPrefix, LARGE_KEYS } from './find-deletions.ts';

// Finds the times at which one prefix got far more puts than usual. Pure.

/** Changes under one prefix, at about one rate. Keys are Latin-1 text. */
export interface Burst {
  readonly firstRevision: number;
  readonly atMs: number;
  lastRevision: number;
  lastMs: number;
  putCount: number;
  /** What all keys begin with. */
  prefix: string;
}

const PAUSE_MS = 5000;
/** A rate that changes by this factor ends a run. A burst is as far above the usual rate. */
const JUMP = 5;
const MAX_KEPT = 3;
/** More large runs than this are a habit, such as a job that runs each minute. */
const MAX_SIMILAR = 4;

export class BurstFinder {
  #second: Burst | undefined;
  #run: Burst | undefined;
  /** The first revision in the last second of the run. */
  #lastStart = 0;
  #fastest: Burst[] = [];
  readonly #large = { runs: 0, puts: 0 };
  #putCount = 0;

  /** Takes deletions too, so that a burst begins before those that belong to it. */
  add([revision, kind, key]: KeyChange, atMs: number): void {
    if (this.#second?.atMs !== atMs) this.#endSecond();
    const second = (this.#second ??= {
      firstRevision: revision,
      atMs,
      lastRevision: 0,
      lastMs: atMs,
      putCount: 0,
      prefix: key,
    });
    second.lastRevision = revision;
    second.prefix = commonPrefix(second.prefix, key);
    second.putCount += Number(kind === 'put');
  }

  /** @param spanMs - The length of the listed time. */
  finish(spanMs: number): Burst[] {
    this.#endSecond();
    this.#endRun();
    const { runs, puts } = this.#large;
    return this.#fastest.filter((run) => {
      const restSeconds = spanMs / 1000 - secondsOf(run);
      const usualRate = (this.#putCount - run.putCount) / restSeconds;
      const isHabit = runs > MAX_SIMILAR && run.putCount < (2 * puts) / runs;
      return !isHabit && restSeconds >= JUMP * secondsOf(run) && rateOf(run) >= JUMP * usualRate;
    });
  }

  #endSecond(): void {
    const [second, run] = [this.#second, this.#run];
    this.#second = undefined;
    if (second === undefined) return;
    this.#putCount += second.putCount;
    const follows = run !== undefined && second.atMs - run.lastMs <= PAUSE_MS;
    if (follows && !isJump(run, second)) {
      [run.lastRevision, run.lastMs] = [second.lastRevision, second.lastMs];
      run.putCount += second.putCount;
      run.prefix = commonPrefix(run.prefix, second.prefix);
    } else {
      this.#endRun();
      // A burst among other writes can have begun at the end of the second before.
      this.#run = follows ? { ...second, firstRevision: this.#lastStart } : second;
    }
    this.#lastStart = second.firstRevision;
  }

  #endRun(): void {
    const run = this.#run;
    this.#run = undefined;
    if (run === undefined || run.putCount < LARGE_KEYS) return;
    this.#large.runs += 1;
    this.#large.puts += run.putCount;
    this.#fastest = [run, ...this.#fastest].sort((a, b) => rateOf(b) - rateOf(a)).slice(0, MAX_KEPT);
  }
}

/** The first seconds of a run give no rate from which it could rise. */
function isJump(run: Burst, { putCount }: Burst): boolean {
  const rate = rateOf(run);
  if (putCount < rate) return rate >= Math.max(LARGE_KEYS, JUMP * putCount);
  return run.lastMs - run.atMs > PAUSE_MS && putCount >= Math.max(LARGE_KEYS, JUMP * rate);
}

function secondsOf({ atMs, lastMs }: Burst): number {
  return 1 + Math.max(0, lastMs - atMs) / 1000;
}

function rateOf(run: Burst): number {
  return run.putCount / secondsOf(run);
}
