import { markTimeOf, type CopyDirectory, type ListDirectories } from './copy-directories.ts';

/** One page of a list. A request that skips less would save nothing. */
const RUN_FILES = 1000;
/** So many runs are listed again each time. In a store with no more than that, each list is exact. */
const RELISTED_RUNS = 10;

/** Neighbours in the list that were all marked as expired, and not pinned. */
export interface MarkedRun {
  readonly firstId: string;
  readonly lastId: string;
  /** Of its last file. */
  readonly lastName: string;
  /** See `markTimeOf`. One for each copy. */
  readonly markTimesMs: readonly number[];
}

interface Known {
  readonly run: MarkedRun;
  /** Whether nothing was between the run before it and this one. */
  readonly follows: boolean;
  /** The number of the list that last saw its files. */
  readonly list: number;
}

/**
 * Remembers where a store has only marked copies, so that the list for an upload can skip these parts. Its
 * cost then does not grow while nobody prunes.
 *
 * A later list finds a new pin or copy inside of a run: each one looks at some runs again. That is safe,
 * because the rules keep more if a copy is absent, and `prune` skips nothing. A run is skipped only while
 * its first copy exists, and `prune` removes the oldest copies first.
 */
export class MarkedRuns {
  readonly #runFiles: number;
  readonly #relistedRuns: number;
  #known: readonly Known[] = [];
  #lastList = 0;

  constructor({ runFiles = RUN_FILES, relistedRuns = RELISTED_RUNS } = {}) {
    this.#runFiles = runFiles;
    this.#relistedRuns = relistedRuns;
  }

  /** Lets the next list look at the place of this copy. */
  forget(id: string): void {
    const next = this.#known.find(({ run }) => id <= run.lastId);
    this.#known = this.#known.map((each) => (each === next ? { ...each, list: 0, follows: false } : each));
  }

  /** Returns the directories of the store, and in the place of some marked ones their runs. */
  async *skipIn(listDirectories: ListDirectories): AsyncIterable<CopyDirectory | MarkedRun> {
    const chains = this.#findChains();
    const found = new RunCutter(this.#runFiles, (this.#lastList += 1));
    let after: string | undefined;
    do {
      const directories = listDirectories(after);
      after = undefined;
      for await (const directory of directories) {
        const chain = markTimeOf(directory) === undefined ? undefined : chains.get(directory.id);
        if (chain === undefined) {
          found.add(directory);
          yield directory;
          continue;
        }
        found.addKnown(chain);
        yield* chain.map(({ run }) => run);
        after = chain.at(-1)?.run.lastName;
        break;
      }
    } while (after !== undefined);
    this.#known = found.runs;
  }

  /** Returns the runs that one request can skip, by their first ID. */
  #findChains(): Map<string, Known[]> {
    const relisted = new Set(this.#known.toSorted((a, b) => a.list - b.list).slice(0, this.#relistedRuns));
    const chains = new Map<string, Known[]>();
    let chain: Known[] | undefined;
    for (const known of this.#known) {
      if (relisted.has(known)) chain = undefined;
      else if (chain !== undefined && known.follows) chain.push(known);
      else chains.set(known.run.firstId, (chain = [known]));
    }
    return chains;
  }
}

/** Finds the runs in one list. */
class RunCutter {
  readonly runs: Known[] = [];
  readonly #runFiles: number;
  readonly #list: number;
  #open: { readonly firstId: string; readonly markTimesMs: number[]; files: number } | undefined;
  #follows = false;

  constructor(runFiles: number, list: number) {
    this.#runFiles = runFiles;
    this.#list = list;
  }

  add(directory: CopyDirectory): void {
    const { id, files } = directory;
    const markTimeMs = markTimeOf(directory);
    if (markTimeMs === undefined) {
      [this.#open, this.#follows] = [undefined, false];
      return;
    }
    const open = (this.#open ??= { firstId: id, markTimesMs: [], files: 0 });
    open.markTimesMs.push(markTimeMs);
    if ((open.files += files.length) < this.#runFiles) return;
    const run = {
      firstId: open.firstId,
      lastId: id,
      lastName: files.at(-1)?.name ?? '',
      markTimesMs: open.markTimesMs,
    };
    this.runs.push({ run, follows: this.#follows, list: this.#list });
    [this.#open, this.#follows] = [undefined, true];
  }

  addKnown(chain: readonly Known[]): void {
    const follows = this.#follows && this.#open === undefined;
    for (const [index, known] of chain.entries()) this.runs.push(index === 0 ? { ...known, follows } : known);
    [this.#open, this.#follows] = [undefined, true];
  }
}
