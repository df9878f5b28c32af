import { compareHistories, hasMadeUpOrigin, type KnownHistories } from '../../formats/cluster/history.ts';
import type { ChainId, PieceSummary } from '../../formats/log/log-piece.ts';
import { chainName, chainOf } from './piece-names.ts';
import { chainsIn, type LocalBase } from './piece-retention.ts';

// Chooses the chain and the entry at which the agent begins to follow a log. Pure.

/** Returns the pieces that the member's log can continue. Only a comparison of their last entry proves that it does. */
export function chainToContinue(pieces: readonly PieceSummary[], log: ChainId): PieceSummary[] | undefined {
  const mayFit = (piece: PieceSummary): boolean =>
    piece.clusterId === log.clusterId && (compareHistories(piece, log) !== 'other' || hasMadeUpOrigin(piece));
  return chainsIn(pieces.filter(mayFit)).at(-1);
}

interface KnownChains {
  readonly pieces: readonly PieceSummary[];
  readonly histories: KnownHistories | undefined;
  /** Whether the log was found not to continue a stored chain. */
  readonly followsEnd: boolean;
}

/** Returns the name for a chain that continues no stored one. It must match none of them. */
export function newChain(
  { pieces, histories, followsEnd }: KnownChains,
  log: ChainId,
  madeUp: string,
): ChainId {
  const isTaken = (chain: ChainId): boolean =>
    [...pieces, ...(histories?.ended ?? [])].some((each) => chainName(each) === chainName(chain));
  // A log that was just turned on, or whose pieces were removed, has the history of the snapshots.
  const chain = followsEnd ? chainOf(log) : chainOfLog(log, histories);
  // A fork needs an origin, because other hosts still have the old history without one.
  const isUnnamed = followsEnd && log.origin === undefined;
  return isUnnamed || isTaken(chain) ? { ...log, origin: madeUp } : chain;
}

/** Returns the name of a log's history: the recorded one, unless the log has another beginning. */
export function chainOfLog(log: ChainId, histories: KnownHistories | undefined): ChainId {
  const present = histories?.present;
  const goesOn =
    present?.clusterId === log.clusterId && (log.origin ?? present.logOrigin) === present.logOrigin;
  return chainOf(goesOn ? present : log);
}

export interface LogExtent {
  /** The index of the first entry in each file of the member's log. */
  readonly segments: readonly number[];
  readonly appliedIndex: number;
  readonly revision: number;
}

/**
 * Returns the first entry of a new chain: that of the newest base if the log still has it. Otherwise the newest segment
 * is taken whole, because the index of the next snapshot of etcd 3.4 can be well before the end of the log.
 */
export function firstIndexOf(bases: readonly LocalBase[], { segments, ...member }: LogExtent): number {
  const usable = bases
    .filter(({ index, revision }) => index <= member.appliedIndex && revision <= member.revision)
    .map(({ index }) => index)
    .filter((index) => index + 1 >= (segments[0] ?? 0));
  return Math.max(1, usable.length > 0 ? Math.max(...usable) : (segments.at(-1) ?? 0));
}
