import type { PieceSummary } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { rankCandidates, type Lineage } from '../catalog/ranking/ranking.ts';
import type { History, HistoryFacts, HistoryMap, HistoryStanding, StoredCopy } from './map-histories.ts';
import { rankClusters } from './rank-clusters.ts';

// Chooses the history that `latest`, `now`, a time and a revision mean. Pure.

export interface HistoryWish {
  /** `latest` takes a snapshot as it is. A point replays the log after it. */
  readonly by: 'latest' | 'point';
  /** Whether the data of another cluster than that of the hosts counts. */
  readonly mayBeForeign: boolean;
  /** The operator named nothing, so the hosts' own data can win over the store's. */
  readonly isPlain?: boolean | undefined;
}

/** A history with its best snapshot. */
export interface Offer<P extends PieceSummary = PieceSummary> {
  readonly history: History<P>;
  readonly snapshot: SnapshotManifest;
}

export interface HistoryChoice<P extends PieceSummary = PieceSummary> {
  /** The newest data. Missing if the operator must choose, or if there is no snapshot. */
  readonly chosen: Offer<P> | undefined;
  /** Without `chosen`: what the operator can choose, the best first. */
  readonly mustChoose: readonly Offer<P>[];
  /** `chosen`, or else what a plain restore takes with a warning. Never discarded data. */
  readonly best: Offer<P> | undefined;
  /** The histories with other writes, of which the operator must know. */
  readonly passedOver: readonly History<P>[];
  /** A cluster that ran at the same time as that of `best`. */
  readonly secondClusterId: string | undefined;
  /** A copy of another cluster with a higher revision than the hosts' own data, which comes first. */
  readonly higher: SnapshotManifest | undefined;
  /** The histories in which to look for a revision, in this order. */
  readonly byRevision: readonly History<P>[];
  /** Likewise for a time. Any history can have served then. */
  readonly byTime: readonly History<P>[];
}

export function chooseHistory<P extends PieceSummary>(
  map: HistoryMap<P>,
  wish: HistoryWish,
): HistoryChoice<P> {
  const { facts, histories } = map;
  const contests = [...new Set(histories.map(({ clusterId }) => clusterId))].map((clusterId) =>
    decideInCluster(
      histories.filter((history) => history.clusterId === clusterId),
      facts,
      wish,
    ),
  );
  const leading = contests.flatMap(({ counting }) => counting.filter(hasSnapshot).slice(0, 1));
  const { offer, beside, secondClusterId, higher } = chooseCluster(leading, map, wish);
  const tie = contests.find(
    ({ counting, isTie }) => isTie && counting.some((each) => each === offer?.history),
  );
  const mustChoose = findChoices(map, wish, { offer, tied: tie?.counting });
  const best =
    mustChoose.length === 0 ? offer : mustChoose.find(({ snapshot }) => isOffered(snapshot, facts, wish));
  const inOrder = orderOfService(map, best, beside);
  const counting = contests.flatMap((each) =>
    each.isTie ? each.counting.filter(hasSnapshot).slice(0, 1) : each.counting,
  );
  const known = { best, secondClusterId, higher, lineage: facts.lineage };
  return {
    chosen: mustChoose.length === 0 ? offer : undefined,
    mustChoose,
    best,
    passedOver: histories.filter((history) => isPassedOver(history, known)),
    secondClusterId,
    higher,
    byRevision: inOrder.filter(
      (each) => counting.includes(each) || each.standing === 'discarded' || each === best?.history,
    ),
    // A cluster that never had a write must not fill the gaps of another one, or the time after its end.
    byTime: histories.some(isWritten)
      ? inOrder.filter(({ highestRevision }) => highestRevision !== 1)
      : inOrder,
  };
}

/** Returns a history with its best snapshot. `undefined` if it has none. */
export function offerOf<P extends PieceSummary>(
  history: History<P>,
  lineage: HistoryFacts['lineage'],
): Offer<P> | undefined {
  return ranked([history], lineage)[0];
}

function ranked<P extends PieceSummary>(
  histories: readonly History<P>[],
  lineage: HistoryFacts['lineage'],
): Offer<P>[] {
  const offers = histories.flatMap((history) => history.snapshots.map((manifest) => ({ history, manifest })));
  return rankCandidates(offers, (manifest) => relationOf(manifest, lineage)).map(({ history, manifest }) => ({
    history,
    snapshot: manifest,
  }));
}

/** The standing of a history already tells whether it has ended. */
function relationOf(
  position: Parameters<HistoryFacts['lineage']>[0],
  lineage: HistoryFacts['lineage'],
): Lineage {
  const relation = lineage(position);
  return relation === 'ended' ? 'own' : relation;
}

function isOffered(
  snapshot: SnapshotManifest,
  { lineage }: HistoryFacts,
  { mayBeForeign }: HistoryWish,
): boolean {
  return lineage(snapshot) !== 'discarded' && (mayBeForeign || lineage(snapshot) !== 'foreign');
}

function isWritten({ highestRevision }: History): boolean {
  return highestRevision > 1;
}

function hasSnapshot({ snapshots }: History): boolean {
  return snapshots.length > 0;
}

const COUNTING: readonly HistoryStanding[] = ['present', 'ancestor', 'undecided', 'other'];

interface Contest<P extends PieceSummary> {
  /** The histories that can stand for the cluster ID, the highest revision first. */
  readonly counting: readonly History<P>[];
  /** Nothing tells which of them is meant. */
  readonly isTie: boolean;
}

function decideInCluster<P extends PieceSummary>(
  histories: readonly History<P>[],
  { records }: HistoryFacts,
  { isPlain = false }: HistoryWish,
): Contest<P> {
  const open = histories.filter(({ standing }) => COUNTING.includes(standing));
  const written = open.filter(isWritten);
  if (written.length === 0) return { counting: open, isTie: false };
  const ofHosts = written.filter(({ standing }) => standing === 'present' || standing === 'ancestor');
  if (ofHosts.length === 0) return amongUnknown(written);
  const unknown = written.filter(({ standing }) => standing === 'other');
  if (ofHosts.some(({ copies }) => copies.length > 0))
    return { counting: written.filter((each) => !unknown.includes(each)), isTie: false };
  // New hosts with the old URLs have the old cluster ID, but have neither stored a copy nor seen an end.
  const areNew = !isPlain && records?.ended.some(({ revision }) => revision > 1) !== true;
  if (areNew && unknown.some(({ copies }) => copies.length > 0)) return amongUnknown(unknown);
  return { counting: written, isTie: false };
}

/** A later history also counts if none of its snapshots reached the store. */
function amongUnknown<P extends PieceSummary>(counting: readonly History<P>[]): Contest<P> {
  const [first, second] = counting.filter(hasSnapshot);
  const isTie =
    first !== undefined && (second !== undefined || counting.some(({ lastMs }) => lastMs > first.lastMs));
  return { counting, isTie };
}

interface ClusterChoice<P extends PieceSummary> {
  readonly offer: Offer<P> | undefined;
  /** The IDs of the clusters that ran beside an earlier one. */
  readonly beside: readonly (string | undefined)[];
  readonly secondClusterId?: string | undefined;
  readonly higher?: SnapshotManifest | undefined;
}

/** The cluster of the hosts comes first, unless the store has more, as after the loss of all hosts. */
function chooseCluster<P extends PieceSummary>(
  leading: readonly History<P>[],
  map: HistoryMap<P>,
  wish: HistoryWish,
): ClusterChoice<P> {
  const { facts } = map;
  const offers = ranked(leading, facts.lineage).filter(
    ({ snapshot }) => facts.lineage(snapshot) !== 'discarded',
  );
  const first = offers.find(({ snapshot }) => isOffered(snapshot, facts, wish));
  const { newest, beside, second } = findNewestStored(offers, map);
  const { offer, higher } = preferOffer({ first, newest }, facts, wish);
  const others = second === undefined ? [] : [second.clusterId, newest?.snapshot.clusterId];
  return { offer, beside, secondClusterId: others.find((id) => id !== offer?.snapshot.clusterId), higher };
}

function preferOffer<P extends PieceSummary>(
  { first, newest }: Record<'first' | 'newest', Offer<P> | undefined>,
  facts: HistoryFacts,
  wish: HistoryWish,
): Pick<ClusterChoice<P>, 'offer' | 'higher'> {
  if (first === undefined || newest === undefined || !hasMoreData(newest, first, facts, wish))
    return { offer: first };
  if (isOffered(newest.snapshot, facts, wish) && !isVouchedFor(first, facts)) return { offer: newest };
  return { offer: first, higher: wish.mayBeForeign ? newest.snapshot : undefined };
}

/** Looks at the store, and at the histories whose end the hosts saw under another cluster ID. */
function findNewestStored<P extends PieceSummary>(
  offers: readonly Offer<P>[],
  { facts, histories }: HistoryMap<P>,
): { newest: Offer<P> | undefined; beside: (string | undefined)[]; second: SnapshotManifest | undefined } {
  const copies = new Map((facts.store?.copies ?? []).map((copy) => [copy.manifest.id, copy]));
  const isIntruder = intruderTest(facts);
  const stored = offers.filter(
    ({ snapshot, history }) => copies.has(snapshot.id) || history.standing === 'undecided',
  );
  const intruders = stored.filter(({ snapshot }) => isIntruder(copies.get(snapshot.id)));
  const earlier =
    intruders.length < stored.length ? stored.filter((each) => !intruders.includes(each)) : stored;
  const leading = [...new Set(earlier.map(({ history }) => history))];
  // The other histories of a cluster ID show when that cluster ran.
  const siblings = histories.filter(
    (each) => !leading.includes(each) && leading.some(({ clusterId }) => clusterId === each.clusterId),
  );
  const found = rankClusters([
    ...leading.map((each) => ({
      ...each,
      snapshots: earlier.filter(({ history }) => history === each).map(({ snapshot }) => snapshot),
    })),
    ...siblings.map((each) => ({ ...each, snapshots: each.copies.map(({ manifest }) => manifest) })),
  ]);
  const others = stored.filter((each) => !earlier.includes(each)).map(({ snapshot }) => snapshot);
  return {
    newest: earlier.find(({ snapshot }) => snapshot === found?.newest),
    beside: [...(found?.beside ?? []), ...others].map(({ clusterId }) => clusterId),
    second: found?.second ?? others[0],
  };
}

/** A cluster that began to store copies while this host owned the store is not its successor. */
function intruderTest({ store, records, lineage }: HistoryFacts): (copy: StoredCopy | undefined) => boolean {
  const { clusterIds = [], createdAt = '' } = store?.claim ?? {};
  const ownerSinceMs = clusterIds.includes(records?.clusterId ?? '') ? Date.parse(createdAt) : Infinity;
  const earlier = store?.copies.filter(({ storedAtMs }) => storedAtMs < ownerSinceMs) ?? [];
  const known = new Set([...clusterIds, ...earlier.map(({ writerId }) => writerId)]);
  return (copy) => copy !== undefined && lineage(copy.manifest) === 'foreign' && !known.has(copy.writerId);
}

function hasMoreData(newest: Offer, first: Offer, facts: HistoryFacts, { by }: HistoryWish): boolean {
  const { lineage, records, snapshots } = facts;
  if (newest.snapshot === first.snapshot) return false;
  const isOwn = relationOf(first.snapshot, lineage) === 'own';
  if (!isOwn && !snapshots.includes(first.snapshot)) return true;
  // The log of an ancestor goes on beyond the revision that was restored.
  const reachOf = ({ snapshot, history }: Offer): number =>
    by === 'point' &&
    relationOf({ ...snapshot, revision: Infinity }, lineage) === relationOf(snapshot, lineage)
      ? history.highestRevision
      : snapshot.revision;
  return reachOf(newest) > Math.max(reachOf(first), records?.revision ?? 0);
}

/** Whether the hosts may write to the store, and have stored this data of their own cluster there. */
function isVouchedFor({ snapshot, history }: Offer, { store, lineage }: HistoryFacts): boolean {
  const { location, clusterIds = [] } = store?.claim ?? {};
  const hasClaim = location !== undefined || clusterIds.length > 0;
  return (
    hasClaim && relationOf(snapshot, lineage) === 'own' && isWritten(history) && history.copies.length > 0
  );
}

/** Returns what the operator must choose from. Nothing if the offer is safe, or if there is no snapshot. */
function findChoices<P extends PieceSummary>(
  { facts, histories }: HistoryMap<P>,
  { by }: HistoryWish,
  { offer, tied }: { readonly offer: Offer<P> | undefined; readonly tied: readonly History<P>[] | undefined },
): Offer<P>[] {
  const offersOf = (some: readonly History<P>[]): Offer<P>[] =>
    some.flatMap((each) => offerOf(each, facts.lineage) ?? []);
  if (tied !== undefined) return offersOf(tied);
  const displaced = offersOf(histories.filter(({ standing }) => standing === 'displaced'));
  if (offer === undefined)
    return [...displaced, ...offersOf(histories.filter(({ standing }) => standing !== 'displaced'))];
  // The first snapshot of a new history can be empty, although clients have written since.
  const lost =
    by === 'latest' && offer.snapshot.revision <= 1
      ? displaced.filter(({ snapshot }) => snapshot.revision > 1)
      : [];
  return lost.length === 0 ? [] : [...lost, offer];
}

/**
 * Sorts the youngest cluster first, because the log of its parent looks idle while a restored cluster
 * serves. Last come the clusters that ran beside the chosen one, such as that of new hosts.
 */
function orderOfService<P extends PieceSummary>(
  { facts, histories }: HistoryMap<P>,
  best: Offer<P> | undefined,
  beside: readonly (string | undefined)[],
): History<P>[] {
  const isForeign = (clusterId: string | undefined): boolean =>
    facts.lineage({ clusterId, revision: 0 }) === 'foreign';
  const chosenId = best?.history.clusterId;
  const rankOf = ({ clusterId }: History): number =>
    Number(
      clusterId !== chosenId && (isForeign(clusterId) !== isForeign(chosenId) || beside.includes(clusterId)),
    );
  const beginnings = new Map<string | undefined, number>();
  for (const { clusterId, firstMs = Infinity } of facts.pieces)
    beginnings.set(clusterId, Math.min(firstMs, beginnings.get(clusterId) ?? Infinity));
  const beginMsOf = ({ clusterId }: History): number => beginnings.get(clusterId) ?? 0;
  return histories.toSorted((a, b) => rankOf(a) - rankOf(b) || beginMsOf(b) - beginMsOf(a) || 0);
}

interface Decided extends Omit<ClusterChoice<PieceSummary>, 'offer' | 'beside'> {
  readonly best: Offer | undefined;
  readonly lineage: HistoryFacts['lineage'];
}

function isPassedOver(history: History, decided: Decided): boolean {
  const { standing, clusterId } = history;
  const taken = decided.best?.history;
  if (history === taken || !isWritten(history) || clusterId === undefined) return false;
  if (standing === 'other') return isNotable(history, decided);
  if (standing === 'present') return clusterId === taken?.clusterId && taken.standing !== 'present';
  return ['displaced', 'undecided'].includes(standing);
}

/** Whether a history that no host knows can be the one that the operator wants. */
function isNotable(
  { clusterId, lastMs }: History,
  { best, secondClusterId, higher, lineage }: Decided,
): boolean {
  if ([best?.history.clusterId, secondClusterId, higher?.clusterId].includes(clusterId)) return true;
  return lineage({ clusterId, revision: 0 }) !== 'own' && lastMs > (best?.history.lastMs ?? Infinity);
}
