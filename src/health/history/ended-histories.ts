import { chainName, hasSameName } from '../../backup/archive/piece-names.ts';
import { chainsIn } from '../../backup/archive/piece-retention.ts';
import { canBeLatest } from '../../backup/catalog/verify/grade.ts';
import { snapshotRelation } from '../../backup/histories/ancestry.ts';
import { highestRevisionOf } from '../../backup/histories/group-files.ts';
import type { Generation } from '../../formats/cluster/generation.ts';
import {
  compareHistories,
  ENDED_WITHOUT_ORIGIN,
  MAX_ENDED_HISTORIES,
  type EndedHistory,
  type KnownHistories,
} from '../../formats/cluster/history.ts';
import type { PieceSummary, ChainId } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';

// Decides which histories have ended, and what the present one is called. Pure.

type Present = KnownHistories['present'];

/** What a host has when it finds its member, with quorum, in another history than the recorded. */
export interface HistoryChange {
  readonly known: KnownHistories | undefined;
  readonly present: Present;
  readonly pieces: readonly PieceSummary[];
  readonly snapshots: readonly SnapshotManifest[];
  readonly generations: readonly Generation[];
  /** Whether a rejoin has replaced the files of the member. */
  readonly hasRejoined: boolean;
  readonly at: string;
}

export function historiesAfter(change: HistoryChange): KnownHistories {
  const { known, present, at } = change;
  const kept = (known?.ended ?? []).filter((each) => !hasSameName(each, present));
  const ended = findEnded(change)
    .filter((chain) => !kept.some((each) => hasSameName(each, chain)))
    .map((chain) => describeEnd(chain, change));
  return {
    present: { ...present, sinceAt: ended.length > 0 ? at : undefined },
    ended: mergeEnded(kept, ended),
  };
}

function findEnded(change: HistoryChange): ChainId[] {
  const { known, present, pieces } = change;
  // A host begins a chain only when its member does not continue the earlier ones.
  const ofPieces = chainsIn(pieces)
    .flatMap((chain) => chain.slice(0, 1))
    .filter((piece) => piece.clusterId === present.clusterId && compareHistories(piece, present) === 'other')
    // The snapshots and the store have no name for such a history, so its record has none either.
    .map(({ clusterId, origin }) => ({
      clusterId,
      origin: origin?.startsWith(ENDED_WITHOUT_ORIGIN) ? undefined : origin,
    }));
  const previous = known?.present;
  const isNamedByPieces = previous?.clusterId === present.clusterId && ofPieces.length > 0;
  return previous !== undefined && !isNamedByPieces && hasEnded(previous, change)
    ? [...ofPieces, previous]
    : ofPieces;
}

function hasEnded(previous: Present, { present, generations, hasRejoined }: HistoryChange): boolean {
  if (hasRejoined) return false;
  if (previous.clusterId === present.clusterId) return present.origin !== undefined;
  if (generations.some(({ clusterId }) => clusterId === present.clusterId)) return false;
  return snapshotRelation({ ...previous, revision: Infinity }, present.clusterId, generations) === 'foreign';
}

function describeEnd(
  { clusterId, origin }: ChainId,
  { known, present, pieces, snapshots, at }: HistoryChange,
): EndedHistory {
  const ended = {
    ...recordOfEnd({ clusterId, origin, revision: 0 }, present, at),
    sinceAt: known?.present.sinceAt,
  };
  const own = snapshots.filter((each) => canBeLatest(each) && compareHistories(each, ended) === 'same');
  const ofLog = highestRevisionOf({
    pieces: pieces.filter((each) => compareHistories(each, ended) === 'same'),
  });
  return {
    ...ended,
    revision: Math.max(ofLog, ...own.map(({ revision }) => revision)),
    hasSnapshot: own.length > 0,
  };
}

/** Returns the record of a history that has a snapshot, and that the present one replaced. */
export function recordOfEnd(
  { clusterId, origin, revision }: ChainId & { readonly revision: number },
  present: ChainId,
  replacedAt: string,
): EndedHistory {
  return {
    clusterId,
    origin,
    revision,
    hasSnapshot: true,
    replacedAt,
    nextClusterId: present.clusterId,
    isAccepted: false,
  };
}

/** Returns what several hosts know together. Beyond the limit, the oldest records are dropped. */
export function mergeEnded(...lists: readonly (readonly EndedHistory[])[]): EndedHistory[] {
  const merged = new Map<string, EndedHistory>();
  for (const each of lists.flat()) {
    const known = merged.get(chainName(each)) ?? each;
    merged.set(chainName(each), {
      ...(each.replacedAt < known.replacedAt ? each : known),
      revision: Math.max(known.revision, each.revision),
      hasSnapshot: known.hasSnapshot || each.hasSnapshot,
      isAccepted: known.isAccepted || each.isAccepted,
    });
  }
  return [...merged.values()]
    .sort((a, b) => Date.parse(a.replacedAt) - Date.parse(b.replacedAt))
    .slice(-MAX_ENDED_HISTORIES);
}

/**
 * Returns the origin that a host takes from a peer in the same cluster, if any. Each host makes up
 * its own origin for a fork, and a host whose pieces end before the fork keeps the old one.
 */
export function originToAdopt(own: KnownHistories, peer: KnownHistories): string | undefined {
  const { origin } = peer.present;
  if (origin === undefined || own.ended.some((each) => hasSameName(each, peer.present))) return undefined;
  // A made-up origin sorts after each real one.
  const wins =
    origin > (own.present.origin ?? '') || peer.ended.some((each) => hasSameName(each, own.present));
  return wins ? origin : undefined;
}
