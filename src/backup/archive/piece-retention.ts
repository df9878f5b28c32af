import { compareHistories, type EndedHistory } from '../../formats/cluster/history.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { baseIndexOf } from '../catalog/ranking/base-index.ts';
import { basesOf, stretchesOf, type Base, type Stretch } from '../pieces/coverage.ts';
import { chainName } from './piece-names.ts';

// Which pieces and bases a host keeps. Pure.

export interface LogLimits {
  readonly windowMs: number;
  readonly maxSizeBytes: number;
}

export interface LocalBase extends Base {
  readonly id: string;
  readonly clusterId: string;
  readonly revision: number;
}

export interface RetentionFacts extends LogLimits {
  readonly pieces: readonly PieceSummary[];
  readonly bases: readonly LocalBase[];
  /** The name of the piece that the log continues. It stays, also in an idle cluster. */
  readonly newest: string | undefined;
  /** The histories whose end stays: the last base, and the pieces after it. */
  readonly held?: readonly EndedHistory[];
  /** Whether a replay uses a base. The pieces after it stay, unless the log still continues them. */
  readonly isInUse?: ((id: string) => boolean) | undefined;
  readonly nowMs: number;
}

export interface PieceRetention {
  /** The pieces to remove, the oldest first. */
  readonly expired: readonly PieceSummary[];
  /** The pieces to keep, in the order in which they are removed if space is short. */
  readonly kept: readonly PieceSummary[];
  /** The expired pieces that only the size limit removes. */
  readonly overLimit: readonly PieceSummary[];
  /** The kept pieces that a replay to the end of a history does not need. */
  readonly spare: readonly PieceSummary[];
  /** The snapshots with which the kept pieces begin, now and when the window has moved on. */
  readonly baseIds: readonly string[];
  /** Whether the newest piece has no base, or one so old that the limits will soon remove the pieces after it. */
  readonly needsBase: boolean;
}

/** Returns the snapshots from which a replay can begin. */
export function localBasesOf(manifests: readonly SnapshotManifest[]): LocalBase[] {
  return manifests.flatMap((manifest) => {
    const { id, clusterId, revision, takenAt, durationMs = 0, endsHistory, history } = manifest;
    const index = baseIndexOf(manifest);
    // The log has gone on with other data, which only an origin tells apart from the ended history.
    const isMistakable = endsHistory === true && history?.origin === undefined;
    if (index === undefined || clusterId === undefined || isMistakable) return [];
    return [{ id, clusterId, index, revision, history, takenAtMs: Date.parse(takenAt) + durationMs }];
  });
}

export function decidePieceRetention(facts: RetentionFacts): PieceRetention {
  const inWindow = stretchesIn(facts.pieces).flatMap((stretch) => neededOf(stretch, facts));
  const held = new Set(chainsIn(facts.pieces).flatMap((chain) => heldEndOf(chain, facts)));
  const kept = inWindow.filter((piece) => !held.has(piece));
  for (let excess = bytesOfPieces(kept) - facts.maxSizeBytes; excess > 0 && kept[0]?.name !== facts.newest;)
    excess -= kept.shift()?.sizeBytes ?? Infinity;
  kept.push(...held);
  const stretches = stretchesIn(kept);
  const current = stretches.find(({ pieces }) => pieces.some(({ name }) => name === facts.newest));
  const needed = new Set([...held, ...(current === undefined ? kept : afterLastBase(current, facts))]);
  const isKept = new Set(kept);
  return {
    expired: stretchesIn(facts.pieces).flatMap(({ pieces }) => pieces.filter((piece) => !isKept.has(piece))),
    kept,
    overLimit: inWindow.filter((piece) => !isKept.has(piece)),
    spare: kept.filter((piece) => !needed.has(piece)),
    baseIds: stretches.flatMap((stretch) => basesToKeep(stretch, facts).map(({ id }) => id)),
    needsBase: current !== undefined && needsBase(current, facts),
  };
}

export function bytesOfPieces(pieces: readonly PieceSummary[]): number {
  return pieces.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/** Returns the pieces of each chain by their indices. The chain that ended first is the first. */
export function chainsIn(pieces: readonly PieceSummary[]): PieceSummary[][] {
  const chains = new Map<string, PieceSummary[]>();
  for (const piece of pieces.toSorted((a, b) => a.firstIndex - b.firstIndex)) {
    const chain = chains.get(chainName(piece)) ?? [];
    chains.set(chainName(piece), chain);
    chain.push(piece);
  }
  return [...chains.values()].sort((a, b) => endMsOf(a) - endMsOf(b));
}

/** Returns the latest time that any of the pieces records, or 0. */
export function endMsOf(pieces: readonly PieceSummary[]): number {
  return pieces.reduce((ms, { afterMs = 0, lastMs = 0 }) => Math.max(ms, afterMs, lastMs), 0);
}

function stretchesIn(pieces: readonly PieceSummary[]): Stretch[] {
  return chainsIn(pieces).flatMap((chain) => stretchesOf(chain));
}

function heldEndOf(chain: readonly PieceSummary[], facts: RetentionFacts): PieceSummary[] {
  const isHeld = (piece: PieceSummary): boolean =>
    (facts.held ?? []).some((ended) => compareHistories(piece, ended) === 'same');
  const isGrowing = chain.some(({ name }) => name === facts.newest);
  if (isGrowing && !chain.some(isHeld)) return [];
  const bases = stretchesOf(chain).flatMap((stretch) => basesIn(stretch, facts));
  const firstIndex = Math.min(
    chain.some(isHeld) ? Math.max(0, ...bases.map(({ index }) => index)) : Infinity,
    ...bases.filter(({ id }) => facts.isInUse?.(id)).map(({ index }) => index),
  );
  return chain.filter(({ lastIndex }) => lastIndex >= firstIndex);
}

function afterLastBase(stretch: Stretch, facts: RetentionFacts): PieceSummary[] {
  const baseIndex = basesIn(stretch, facts).at(-1)?.index ?? 0;
  return stretch.pieces.filter(({ lastIndex }) => lastIndex >= baseIndex);
}

function neededOf(stretch: Stretch, facts: RetentionFacts): readonly PieceSummary[] {
  const { pieces } = stretch;
  const startMs = facts.nowMs - facts.windowMs;
  const hasNewest = pieces.some(({ name }) => name === facts.newest);
  if (!hasNewest && endMsOf(pieces) < startMs) return [];
  const base = firstBaseOf(stretch, facts);
  if (base !== undefined) return pieces.filter(({ lastIndex }) => lastIndex >= base.index);
  // Pieces in the window stay without a local base, as another host or the store can have one.
  const old = pieces.findLastIndex(
    ({ name, lastMs = Infinity }) => lastMs < startMs && name !== facts.newest,
  );
  return pieces.slice(old + 1);
}

/** Returns the newest base at or before the start of the window, or else the oldest one. */
function firstBaseOf(stretch: Stretch, facts: RetentionFacts): LocalBase | undefined {
  const bases = basesIn(stretch, facts);
  return bases.findLast(({ takenAtMs }) => takenAtMs <= facts.nowMs - facts.windowMs) ?? bases[0];
}

/**
 * Returns the first base, and a later one for each half window. The rules of `keep` can end before
 * the window does, and without later bases the first one would stay for ever.
 */
function basesToKeep(stretch: Stretch, facts: RetentionFacts): LocalBase[] {
  const first = firstBaseOf(stretch, facts);
  if (first === undefined) return [];
  const kept = [first];
  for (const base of basesIn(stretch, facts))
    if (base.takenAtMs >= (kept.at(-1) ?? first).takenAtMs + facts.windowMs / 2) kept.push(base);
  return kept;
}

function needsBase(stretch: Stretch, facts: RetentionFacts): boolean {
  const base = basesIn(stretch, facts).at(-1);
  if (base === undefined) return true;
  const later = stretch.pieces.filter(({ firstIndex }) => firstIndex > base.index);
  const startMs = facts.nowMs - facts.windowMs;
  const isOld = base.takenAtMs < startMs && later.some(({ firstMs = Infinity }) => firstMs < startMs);
  return isOld || bytesOfPieces(later) > facts.maxSizeBytes / 2;
}

function basesIn(stretch: Stretch, { bases }: RetentionFacts): LocalBase[] {
  return basesOf(
    stretch,
    bases.filter(({ clusterId }) => clusterId === stretch.pieces[0]?.clusterId),
  );
}
