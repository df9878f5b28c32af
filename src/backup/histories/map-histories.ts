import type { Generation, LineageRecord } from '../../formats/cluster/generation.ts';
import {
  awaitsDecision,
  historyIdOf,
  originOf,
  type EndedHistory,
  type HistoryClaim,
} from '../../formats/cluster/history.ts';
import type { ChainId, PieceSummary } from '../../formats/log/log-piece.ts';
import type { ClaimFile } from '../../formats/offsite/store-claim.ts';
import type { KnowsDisputes } from '../../formats/snapshot/member-dispute.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { Lineage } from '../catalog/ranking/ranking.ts';
import { ancestorsOf, type SnapshotPosition } from './ancestry.ts';
import {
  chainsOf,
  givesUpUnnamed,
  highestRevisionOf,
  timeOf,
  type Chain,
  type Files,
} from './group-files.ts';

// Tells which histories some files are from, and what has become of each. Pure.

/** What the caller knows. `kit check` has only the store, and a plan has everything. */
export interface HistoryFacts<P extends PieceSummary = PieceSummary> extends Files<P> {
  /** The usable snapshots on the hosts. */
  readonly snapshots: readonly SnapshotManifest[];
  /** How a revision of a cluster relates to the cluster of the hosts. See `snapshotRelation`. */
  readonly lineage: (position: SnapshotPosition) => Lineage;
  readonly records?: HostRecords | undefined;
  readonly store?: KnownStore | undefined;
}

export interface HostRecords extends KnowsDisputes {
  readonly clusterId: string | undefined;
  readonly generations: readonly Generation[];
  /** The history in which each member last had quorum. */
  readonly present: readonly ChainId[];
  readonly ended: readonly EndedHistory[];
  /** See `displacedHistoriesOf`. Without it, the files tell whether the next history has a write. */
  readonly displaced?: readonly EndedHistory[];
  /** The highest revision of the members. */
  readonly revision?: number | undefined;
}

export interface KnownStore {
  /** The usable copies. */
  readonly copies: readonly StoredCopy[];
  /** The right of the asking host to write. */
  readonly claim?: ClaimFile | undefined;
}

export interface StoredCopy {
  readonly manifest: SnapshotManifest;
  /** By the clock of the store. */
  readonly storedAtMs: number;
  /** The cluster that stored it. */
  readonly writerId: string | undefined;
}

/**
 * - `present`: a member is in it.
 * - `ancestor`: a restore made the present cluster from it.
 * - `undecided`: the hosts saw it end, but its data still counts. See `displacedHistoriesOf`.
 * - `displaced`: the hosts saw it end, and the next history has writes. The operator must decide.
 * - `given up`: the operator accepted or restored another history.
 * - `discarded`: a restore or an undo discarded all its files.
 * - `other`: only its files tell of it.
 */
export type HistoryStanding =
  'present' | 'ancestor' | 'undecided' | 'displaced' | 'given up' | 'discarded' | 'other';

export interface History<P extends PieceSummary = PieceSummary> extends Chain<P> {
  /** What `--history` takes. */
  readonly id: string;
  readonly standing: HistoryStanding;
  /** An upper bound. 1 if nothing was ever written. */
  readonly highestRevision: number;
  /** The time of its newest file. */
  readonly lastMs: number;
  /** Its snapshots in the store. */
  readonly copies: readonly StoredCopy[];
}

export interface HistoryMap<P extends PieceSummary = PieceSummary> {
  readonly facts: HistoryFacts<P>;
  /** The highest revision first. */
  readonly histories: readonly History<P>[];
}

/** Returns what one host has recorded. */
export function recordsOfHost({ clusterId, generations, histories, disputes }: LineageRecord): HostRecords {
  return {
    clusterId,
    generations,
    disputes,
    present: histories ? [histories.present] : [],
    ended: histories?.ended ?? [],
  };
}

export function mapHistories<P extends PieceSummary>(facts: HistoryFacts<P>): HistoryMap<P> {
  const { store: { copies } = { copies: [] }, records } = facts;
  // A snapshot from before a fork is part of both histories, and has the old name in the store.
  const keyOf = (manifest: SnapshotManifest): string => `${manifest.id} ${originOf(manifest) ?? ''}`;
  const onHosts = new Set(facts.snapshots.map(keyOf));
  const onlyStored = copies.map(({ manifest }) => manifest).filter((each) => !onHosts.has(keyOf(each)));
  const chains = chainsOf({ ...facts, snapshots: [...facts.snapshots, ...onlyStored] }, records).map(
    (chain) => {
      const keys = new Set(chain.snapshots.map(keyOf));
      const files = [...chain.snapshots.filter((each) => !isPointSnapshot(each)), ...chain.pieces];
      return {
        ...chain,
        id: chain.names[0] ?? '',
        highestRevision: highestRevisionOf(chain),
        lastMs: files.reduce((last, file) => Math.max(last, timeOf(file)), 0),
        copies: copies.filter(({ manifest }) => keys.has(keyOf(manifest))),
      };
    },
  );
  const recorded = chains.map((chain) => records && recordedStanding(chain, chains, facts.lineage, records));
  const givenUp = findGivenUp(chains);
  const standingOf = (chain: Mapped<P>, at: number): HistoryStanding =>
    recorded[at] ??
    (isDiscarded(chain, facts.lineage) ? 'discarded' : givenUp.has(chain) ? 'given up' : 'other');
  return { facts, histories: chains.map((chain, at) => ({ ...chain, standing: standingOf(chain, at) })) };
}

/** Returns the history with an ID that an operator typed, or that a record has. */
export function findHistory<H extends Chain>(histories: readonly H[], id: string): H | undefined {
  return histories.find(({ names }) => names[0] === id) ?? histories.find(({ names }) => names.includes(id));
}

type Mapped<P extends PieceSummary = PieceSummary> = Omit<History<P>, 'standing'>;

function recordedStanding(
  chain: Mapped,
  chains: readonly Mapped[],
  lineage: HistoryFacts['lineage'],
  records: HostRecords,
): HistoryStanding | undefined {
  const source = findSource(chain.clusterId, chains, records);
  if (source !== undefined)
    return source !== chain ? 'given up' : isDiscarded(chain, lineage) ? 'discarded' : 'ancestor';
  return standingByEnds(chain, chains, lineage, records);
}

function standingByEnds(
  chain: Mapped,
  chains: readonly Mapped[],
  lineage: HistoryFacts['lineage'],
  records: HostRecords,
): HistoryStanding | undefined {
  const isNamedBy = (record: HistoryClaim): boolean =>
    record.clusterId === chain.clusterId && findHistory(chains, historyIdOf(record)) === chain;
  // A record without an origin ends only such a history, although a later one has files without one.
  const isEndedBy = (record: EndedHistory): boolean =>
    isNamedBy(record) &&
    !records.present.some(
      (each) => each.origin !== undefined && record.origin === undefined && isNamedBy(each),
    );
  const ends = records.ended.filter(isEndedBy);
  const isAccepted = ends.some((record) => record.isAccepted);
  if ((records.displaced ?? displacedByFiles(chains, records)).some(isEndedBy))
    return isAccepted ? 'given up' : 'displaced';
  if (isDiscarded(chain, lineage)) return 'discarded';
  if (chain.clusterId === records.clusterId && records.present.some(isNamedBy)) return 'present';
  if (ends.length === 0) return undefined;
  if (isAccepted) return 'given up';
  return ends.some(({ nextClusterId }) => nextClusterId === records.clusterId) ? 'undecided' : undefined;
}

function displacedByFiles(
  chains: readonly Mapped[],
  { clusterId, present, ended }: HostRecords,
): EndedHistory[] {
  const isWritten = present.some(
    (each) => (findHistory(chains, historyIdOf(each))?.highestRevision ?? 0) > 1,
  );
  return ended.filter((each) => each.nextClusterId === clusterId && (isWritten || !awaitsDecision(each)));
}

/** Returns the history of an earlier cluster from which the present one has its data, if that is known. */
function findSource(
  earlierId: string | undefined,
  chains: readonly Mapped[],
  { clusterId, generations }: HostRecords,
): Mapped | undefined {
  if (clusterId === undefined || earlierId === undefined || earlierId === clusterId) return undefined;
  const shared = ancestorsOf(clusterId, generations).get(earlierId);
  if (shared === undefined || shared.isGuess) return undefined;
  const own = chains.filter((chain) => chain.clusterId === earlierId);
  if (shared.origin !== undefined) return own.find(({ origin }) => origin === shared.origin);
  const restored = own.find(({ snapshots }) => snapshots.some(({ id }) => id === shared.snapshotId));
  return restored ?? findHistory(own, earlierId);
}

function isDiscarded(
  { clusterId, origin, snapshots, pieces }: Chain,
  lineage: HistoryFacts['lineage'],
): boolean {
  const positions = pieces.length === 0 ? [] : [{ clusterId, history: { origin }, revision: 0 }];
  return [...snapshots, ...positions].every((position) => lineage(position) === 'discarded');
}

/**
 * Returns the histories that the last word of the operator gave up. One that has a file after that
 * word came back. If the clocks of the hosts and of the store differ on that, it is not given up.
 */
function findGivenUp(chains: readonly Mapped[]): Set<Mapped> {
  const knownIds = new Set(chains.flatMap(({ names }) => names));
  const givenUp = chains.filter((chain) =>
    chains.some(
      (next) =>
        next !== chain && next.snapshots.some((word) => givesUp(word, chain) && isBefore(chain, word, next)),
    ),
  );
  return new Set(givenUp.length < chains.length ? givenUp : []);

  function givesUp(word: SnapshotManifest, chain: Mapped): boolean {
    if (word.history?.replaces?.some((id) => findHistory(chains, id) === chain) === true) return true;
    return chain.origin === undefined && chain.clusterId === word.clusterId && givesUpUnnamed(word, knownIds);
  }
}

function isBefore(chain: Mapped, word: SnapshotManifest, { copies }: Mapped): boolean {
  const { storedAtMs: wordMs = Infinity } = copies.find(({ manifest }) => manifest.id === word.id) ?? {};
  return chain.lastMs <= timeOf(word) && chain.copies.every(({ storedAtMs }) => storedAtMs <= wordMs);
}
