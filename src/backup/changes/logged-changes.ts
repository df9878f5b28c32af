import { canRaiseRevision, certainPutsOf } from '../../etcd/wal/replay-risks.ts';
import { MAX_KEY_BYTES, type KeyChange } from '../../formats/changes.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { CheckpointSplitter } from '../../host/temporary-etcd/checkpoints.ts';
import { hasExactIndex, logStartOf } from '../catalog/base-index.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain } from '../pieces/read-chain.ts';
import { kindOfPut } from './read-changes.ts';

/** The writes between two checkpoints of the log. */
export interface LoggedSpan {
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
export async function* readLoggedSpans(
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
