import { asAgentError } from '../../base/errors/agent-error.ts';
import { formatCounted } from '../../base/text/units.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import type { ChangePlace } from '../../etcd/mvcc/changes/keyspace-entries.ts';
import { canRaiseRevision, certainPutsOf } from '../../etcd/wal/requests/replay-risks.ts';
import { MAX_KEY_BYTES, type HistoryGap, type KeyChange } from '../../formats/log/changes.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { CheckpointSplitter } from '../../host/temporary-etcd/checkpoints.ts';
import { hasExactIndex, logStartOf } from '../catalog/ranking/base-index.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain, type EntryRun } from '../pieces/read-chain.ts';
import type { Route } from '../points/point-bases.ts';
import type { OnPointProgress, PointContext } from '../points/point-context.ts';
import { replayLog } from '../points/replay-log.ts';
import { kindOfPut, type ChangeBatch, type ChangesToRead, type Compacted } from './read-changes.ts';

/** A file with all changes after `compactRevision`, up to `revision`. */
export interface FileToWalk {
  readonly name: string;
  readonly path: string;
  /** The ID of the snapshot, if the file is in the catalog. */
  readonly snapshot?: string;
  readonly compactRevision: number;
  readonly revision: number;
}

/** Entries without a gap, and a snapshot from which a replay can begin. */
export interface RouteToReplay {
  readonly base: SnapshotManifest;
  readonly pieces: readonly Piece[];
  readonly lastIndex: number;
  readonly revisionAtMost: number;
}

export interface RevisionsToWalk {
  /** The databases to read. If several have a change, it is read from the first. */
  readonly files: readonly FileToWalk[];
  readonly replays: readonly RouteToReplay[];
  readonly afterRevision: number;
  readonly lastRevision: number;
  readonly prefixes: readonly string[];
  readonly onChanges: (changes: readonly KeyChange[]) => Promise<void>;
  readonly onGap: (gap: HistoryGap) => Promise<void>;
  readonly onProblem: (problem: string) => void;
  readonly onProgress: OnPointProgress;
}

const BATCH_BYTES = 4 << 20;

/** Returns the possible replays, the one with the newest base first. */
export function replaysOf(routes: readonly Route<Piece>[]): RouteToReplay[] {
  return routes
    .flatMap(({ bases, pieces, lastIndex, revisionAtMost }) =>
      bases.map(({ manifest: base }) => ({ base, pieces, lastIndex, revisionAtMost })),
    )
    .sort((a, b) => b.base.revision - a.base.revision);
}

/**
 * Reports the changes of keys in the order of their revisions, and the revisions that no source has. Where
 * all files are compacted, it reads the log, and replays the entries whose effect depends on the data.
 */
export class RevisionWalk {
  readonly #context: PointContext;
  readonly #history: RevisionsToWalk;
  readonly #signal: AbortSignal;
  #files: readonly FileToWalk[];
  #replays: readonly RouteToReplay[];
  #next: ChangePlace;
  #shownTenths = -1;

  constructor(context: PointContext, history: RevisionsToWalk, signal: AbortSignal) {
    this.#context = context;
    this.#history = history;
    this.#signal = signal;
    this.#files = history.files;
    this.#replays = history.replays;
    this.#next = { modRevision: history.afterRevision + 1, sub: 0 };
  }

  async run(): Promise<void> {
    while (this.#next.modRevision <= this.#history.lastRevision) {
      const next = this.#next.modRevision;
      const file = this.#files.find((each) => each.compactRevision < next && next <= each.revision);
      const replay = this.#replays.find((each) => each.base.revision < next && next <= each.revisionAtMost);
      if (file !== undefined) await this.#readFile(file);
      else if (replay !== undefined) await this.#replay(replay);
      else await this.#skipGap();
    }
  }

  async #readFile(file: FileToWalk): Promise<void> {
    const compacted = await this.#attempt(file.name, async () => {
      using _lock = file.snapshot === undefined ? undefined : this.#context.catalog.use(file.snapshot);
      return await this.#read(file.path, file.revision);
    });
    // A file is read once, unless etcd compacted it meanwhile. It then stays for later revisions.
    this.#files = this.#files.flatMap((each) => {
      if (each !== file) return [each];
      return compacted === undefined ? [] : [{ ...file, ...compacted }];
    });
  }

  async #read(path: string, revision: number): Promise<Compacted | undefined> {
    const { prefixes, onChanges } = this.#history;
    const lastRevision = Math.min(revision, this.#history.lastRevision);
    while (this.#next.modRevision <= lastRevision) {
      this.#showProgress();
      const limits = { maxKeyBytes: MAX_KEY_BYTES, batchBytes: BATCH_BYTES };
      const params: ChangesToRead = { path, from: this.#next, lastRevision, prefixes, ...limits };
      const batch = (await runInThread(
        this.#context.threadProgram,
        { job: 'read-changes', params },
        { signal: this.#signal },
      )) as ChangeBatch | Compacted;
      if ('compactRevision' in batch) return batch;
      this.#next = batch.next;
      await onChanges(batch.changes);
    }
    return undefined;
  }

  /** Reports each tenth, because a pipe gets a line for each report. */
  #showProgress(): void {
    const { afterRevision, lastRevision, onProgress } = this.#history;
    const count = lastRevision - afterRevision;
    const tenths = Math.floor((10 * (this.#next.modRevision - 1 - afterRevision)) / count);
    if (tenths !== this.#shownTenths)
      onProgress({ phase: `reading ${formatCounted(count, 'write')}: ${10 * tenths} %` });
    this.#shownTenths = tenths;
  }

  /** Reports changes while the log alone proves them. Returns the last revision that needs a replay. */
  async #readLog(replay: RouteToReplay, lastRevision: number): Promise<number> {
    const { prefixes, onChanges } = this.#history;
    const isWanted = ([revision, , key]: KeyChange): boolean =>
      revision >= this.#next.modRevision &&
      revision <= lastRevision &&
      prefixes.some((prefix) => key.startsWith(prefix));
    let unprovenRevision = this.#next.sub > 0 ? this.#next.modRevision : 0;
    for await (const span of readLoggedSpans(replay, this.#next.modRevision, this.#signal)) {
      const endRevision = Math.min(lastRevision, span.lastRevision);
      if (endRevision < this.#next.modRevision) continue;
      this.#showProgress();
      if (span.changes === undefined) unprovenRevision = endRevision;
      else if (unprovenRevision === 0) {
        await onChanges(span.changes.filter(isWanted));
        this.#next = { modRevision: endRevision + 1, sub: 0 };
      }
      if (endRevision === lastRevision) return unprovenRevision;
    }
    return lastRevision;
  }

  async #replay(replay: RouteToReplay): Promise<void> {
    const { base } = replay;
    const wanted = this.#lastBefore(this.#files.map(({ compactRevision }) => compactRevision));
    const { modRevision: firstRevision } = this.#next;
    // The replay meets a damaged piece too, and reports it.
    const lastRevision = await this.#readLog(replay, wanted).catch(() => wanted);
    // A later base can fit now.
    if (this.#next.modRevision > firstRevision) return;
    await this.#attempt(`the log after ${base.id}`, async () => {
      await using _replayed = await replayLog(
        this.#context,
        {
          base,
          runs: this.#runsOf(replay, lastRevision),
          target: 'end',
          onProgress: this.#history.onProgress,
          onRound: async ({ database, revision }) => {
            await this.#read(database, revision);
          },
        },
        this.#signal,
      );
    });
    // If a replay ended too early, older bases are not tried: they would end at the same entry.
    const hasFailed = this.#next.modRevision <= lastRevision;
    this.#replays = this.#replays.filter(
      (each) => !hasFailed || each.pieces !== replay.pieces || each.base.revision >= this.#next.modRevision,
    );
  }

  /** Yields the entries after a base. Ends quietly at damage, so that earlier ones are applied. */
  async *#runsOf({ base, pieces, lastIndex }: RouteToReplay, lastRevision: number): AsyncGenerator<EntryRun> {
    const range = { ...logStartOf(base), lastIndex };
    try {
      for await (const run of readChain(pieces, range, this.#signal)) {
        if (this.#next.modRevision > lastRevision) return;
        yield run;
        if (run.note?.checkpoints.some(({ revision }) => revision >= lastRevision) === true) return;
      }
    } catch (error) {
      this.#note('the log', error);
    }
  }

  async #skipGap(): Promise<void> {
    const lastRevision = this.#lastBefore([
      ...this.#files.map(({ compactRevision }) => compactRevision),
      ...this.#replays.map(({ base }) => base.revision),
    ]);
    await this.#history.onGap({ firstRevision: this.#next.modRevision, lastRevision });
    this.#next = { modRevision: lastRevision + 1, sub: 0 };
  }

  /** Returns the last revision before another source begins. */
  #lastBefore(beginnings: readonly number[]): number {
    const later = beginnings.filter((revision) => revision >= this.#next.modRevision);
    return Math.min(this.#history.lastRevision, ...later);
  }

  async #attempt<T>(source: string, work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      this.#note(source, error);
      return undefined;
    }
  }

  #note(source: string, error: unknown): void {
    this.#signal.throwIfAborted();
    this.#history.onProblem(`cannot read ${source}: ${asAgentError(error).message}`);
  }
}

/** The writes between two checkpoints of the log. */
interface LoggedSpan {
  readonly lastRevision: number;
  /** `undefined` if only a replay can tell them. */
  readonly changes: readonly KeyChange[] | undefined;
}

/** Pieces of release 0.2.0 have no checkpoints, and would be one span. */
const MAX_CHANGES = 100_000;

/**
 * Yields spans, and starts before `firstRevision`. If the checkpoints prove that each request of a
 * span wrote, its puts and their revisions are known without etcd.
 *
 * @throws {AgentError} `LOG_GAP`
 */
async function* readLoggedSpans(
  {
    base,
    pieces,
    lastIndex,
  }: { readonly base: SnapshotManifest; readonly pieces: readonly Piece[]; readonly lastIndex: number },
  firstRevision: number,
  signal: AbortSignal,
): AsyncGenerator<LoggedSpan> {
  const ofBase = logStartOf(base);
  const afterIndex = pieces
    .filter(({ revisionAtMost = Infinity }) => revisionAtMost < firstRevision)
    .reduce((index, { firstIndex }) => Math.max(index, firstIndex - 1), ofBase.afterIndex);
  const isAtBase = afterIndex === ofBase.afterIndex;
  let span = new OpenSpan(base.revision, isAtBase && hasExactIndex(base));
  const splitter = new CheckpointSplitter({ index: afterIndex, revision: base.revision, count: 0 });
  for await (const run of readChain(pieces, { ...(isAtBase ? ofBase : { afterIndex }), lastIndex }, signal)) {
    for (const { entries, checkpoint } of splitter.split(run)) {
      for (const { request } of entries) span.add(request);
      if (checkpoint === undefined) continue;
      yield span.endAt(checkpoint.revision);
      span = new OpenSpan(checkpoint.revision, true);
    }
  }
}

class OpenSpan {
  #revision: number;
  #changes: KeyChange[] | undefined;

  constructor(afterRevision: number, isExact: boolean) {
    this.#revision = afterRevision;
    this.#changes = isExact ? [] : undefined;
  }

  add(request: Buffer | undefined): void {
    if (this.#changes === undefined || request === undefined || !canRaiseRevision(request)) return;
    this.#revision += 1;
    const puts = certainPutsOf(request);
    for (const { key, value } of puts ?? [])
      this.#changes.push([this.#revision, kindOfPut(value), key.toString('latin1', 0, MAX_KEY_BYTES)]);
    if (puts === undefined || this.#changes.length > MAX_CHANGES) this.#changes = undefined;
  }

  endAt(lastRevision: number): LoggedSpan {
    return { lastRevision, changes: lastRevision === this.#revision ? this.#changes : undefined };
  }
}
