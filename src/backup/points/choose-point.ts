import { AgentError } from '../../base/errors/agent-error.ts';
import { momentText } from '../../base/text/moment-text.ts';
import type { Generation } from '../../formats/cluster/generation.ts';
import type { HistoryClaim } from '../../formats/cluster/history.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import { committedRevisionOf } from '../../formats/snapshot/committed-revision.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { isEtcd34 } from '../catalog/ranking/base-index.ts';
import type { Lineage } from '../catalog/ranking/ranking.ts';
import { canBeLatest } from '../catalog/verify/grade.ts';
import type { Chain } from '../histories/group-files.ts';
import { coveredTimes, joined, markedTimes, type TimeRange } from '../pieces/coverage.ts';
import { baseOf, lastTimeOf, routesOf, type PointBase, type Route } from './point-bases.ts';

// Chooses how to reach a point in time. Pure.

/** The pieces, snapshots and records of restores that the hosts and the store have. */
export interface PointSources<P extends PieceSummary = PieceSummary> {
  /** The histories in which to look, in this order. See `chooseHistory`. */
  readonly chains: readonly Chain<P>[];
  /** The snapshots that no host doubts. */
  readonly snapshots: readonly SnapshotManifest[];
  readonly generations: readonly Generation[];
  /** Tells whether a revision of a cluster is in the history of the present cluster. */
  readonly lineage: (position: HistoryClaim & { readonly revision: number }) => Lineage;
}

export interface TimeChoice<P extends PieceSummary> {
  readonly route: Route<P>;
  /**
   * Set if all bases are dated after the time. A base can still lack every later write, which only the
   * marks of the log show. If none does, this is the error.
   */
  readonly refusal?: AgentError;
}

export type RevisionChoice<P extends PieceSummary> =
  | { readonly base: PointBase; readonly route: Route<P> }
  /** A snapshot that is at the revision, or can be cut back to it. */
  | { readonly snapshot: SnapshotManifest };

/** The furthest entry that a replay gets to from a base. Without pieces, that of the base. */
export interface Reach<P extends PieceSummary> {
  readonly base: PointBase;
  readonly route: Route<P> | undefined;
  readonly lastIndex: number;
  readonly revisionAtMost: number;
}

const LINEAGES: readonly Lineage[] = ['own', 'unknown', 'ended', 'discarded', 'foreign'];

/**
 * Returns the entries of the cluster that served at a time.
 *
 * @param isOwn - Whether a piece has the marks of this host. By the clock of a peer, another history
 *   of the cluster can have served at that time.
 * @throws {AgentError} `LOG_GAP` with both ends, or `POINT_UNAVAILABLE` with the covered times. Each end is accepted.
 */
export function chooseTime<P extends PieceSummary>(
  sources: PointSources<P>,
  atMs: number,
  isOwn: (piece: P) => boolean = () => false,
): TimeChoice<P> {
  const covering = routesOf(sources.chains, sources.snapshots).map((route) => ({
    route,
    ranges: whileServing(coveredTimes(route.pieces, route.bases), route, sources),
  }));
  const has = ({ fromMs, toMs }: TimeRange): boolean => fromMs <= atMs && atMs <= toMs;
  const { route } = covering.find(({ ranges }) => ranges.some(has)) ?? {};
  if (route !== undefined) {
    const isMarkedHere = (each: Route<P>): boolean =>
      each.clusterId === route.clusterId &&
      each.bases.length > 0 &&
      markedTimes({ ...each, pieces: each.pieces.filter(isOwn) }).some(has);
    return { route: [route, ...covering.map((each) => each.route)].find(isMarkedHere) ?? route };
  }
  const refusal = uncoveredTime(joined(covering.flatMap(({ ranges }) => ranges)), atMs);
  const marked = covering
    .map((each) => each.route)
    .filter(({ bases }) => bases.some(({ history }) => history?.index !== undefined))
    .find((each) => whileServing(markedTimes(each), each, sources).some(has));
  if (marked === undefined) throw refusal;
  return { route: marked, refusal };
}

/** Where the marks of one clock place a time in the log. */
export interface TimeInLog {
  /** The last entry that was surely committed then. */
  readonly index: number;
  /** The entries after `index` up to this one have no request. */
  readonly quietIndex: number;
  /** The last entry that can have been committed then. */
  readonly lastIndex: number;
}

/** Returns the newest base with nothing from after a time. Its date can be from another clock. */
export function chooseBase(
  { bases }: Route,
  { quietIndex, lastIndex }: TimeInLog,
  atMs: number,
): PointBase | undefined {
  const fits = ({ index, manifest, takenAtMs, history = {} }: PointBase): boolean => {
    if (history.index !== undefined) return (history.lastIndex ?? index) <= quietIndex;
    // Only the date limits which later leases an older snapshot of etcd 3.4 has.
    return index <= quietIndex && (!isEtcd34(manifest) || takenAtMs <= atMs);
  };
  // The first base can have entries that only the next look found.
  return (
    bases.findLast(fits) ?? bases.find(({ index, takenAtMs }) => index <= lastIndex && takenAtMs <= atMs)
  );
}

/**
 * Returns the way to a revision. The present history comes first, because a restore that keeps the revision uses it again.
 * A replay comes before a cut, because it has the leases and users of that revision.
 *
 * @param mayCut - If false, an error names no revision that only a cut reaches. The result can
 *   still be a cut, because the same revision of another history must not take its place.
 * @throws {AgentError} `LOG_GAP` with both ends, or `POINT_UNAVAILABLE` with the covered revisions.
 */
export function chooseRevision<P extends PieceSummary>(
  sources: PointSources<P>,
  revision: number,
  mayCut = true,
): RevisionChoice<P> {
  const routes = routesOf(sources.chains, sources.snapshots);
  const replays = routes.flatMap((route) => {
    const base = route.bases.findLast(({ manifest }) => manifest.revision < revision);
    return base === undefined || route.revisionAtMost < revision ? [] : [{ base, route }];
  });
  const manifestOf = (choice: RevisionChoice<P>): SnapshotManifest =>
    'snapshot' in choice ? choice.snapshot : choice.base.manifest;
  const rankOf = (choice: RevisionChoice<P>): number =>
    LINEAGES.indexOf(sources.lineage({ ...manifestOf(choice), revision }));
  const placeOf = (choice: RevisionChoice<P>): number =>
    manifestOf(choice).revision > revision
      ? sources.chains.length
      : sources.chains.findIndex(({ snapshots }) => snapshots.includes(manifestOf(choice)));
  const cuts = snapshotsWith(sources.snapshots, revision).map((snapshot) => ({ snapshot }));
  const [best] = [...replays, ...cuts].sort((a, b) => rankOf(a) - rankOf(b) || placeOf(a) - placeOf(b));
  if (best !== undefined) return best;
  throw uncoveredRevision(revisionRanges(routes, sources, mayCut), revision);
}

/**
 * Returns the way to the newest committed entry of a cluster, or `undefined` if it has no base.
 *
 * @param isNear - Whether a base needs no download from the store.
 */
export function chooseNewest<P extends PieceSummary>(
  { chains, snapshots }: Pick<PointSources<P>, 'chains' | 'snapshots'>,
  clusterId: string | undefined,
  isNear: (base: SnapshotManifest) => boolean = () => true,
): Reach<P> | undefined {
  const own = snapshots.filter((manifest) => manifest.clusterId === clusterId);
  const routes = routesOf(chains, own);
  const reaches = own.flatMap((manifest): Reach<P>[] => {
    const base = baseOf(manifest);
    if (base === undefined) return [];
    const route = routes.find(({ bases }) => bases.some((each) => each.manifest === manifest));
    const { lastIndex = base.index, revisionAtMost = manifest.revision } = route ?? {};
    return [{ base, route, lastIndex, revisionAtMost }];
  });
  return reaches.sort(
    (a, b) =>
      b.revisionAtMost - a.revisionAtMost ||
      b.lastIndex - a.lastIndex ||
      Number(isNear(b.base.manifest)) - Number(isNear(a.base.manifest)) ||
      b.base.index - a.base.index ||
      b.base.takenAtMs - a.base.takenAtMs,
  )[0];
}

/** Returns some times, except while a restore had replaced the cluster, even if it ran. */
function whileServing(times: TimeRange[], { clusterId }: Route, { generations }: PointSources): TimeRange[] {
  return generations
    .filter(({ parentClusterId }) => parentClusterId === clusterId)
    .reduce(
      (ranges, { finishedAt, revokedBy }) =>
        ranges
          .flatMap(({ fromMs, toMs }) => [
            { fromMs, toMs: Math.min(toMs, Date.parse(finishedAt)) },
            { fromMs: Math.max(fromMs, timeOfOperation(revokedBy), Date.parse(finishedAt)), toMs },
          ])
          .filter(({ fromMs, toMs }) => fromMs <= toMs),
      times,
    );
}

function timeOfOperation(id: string | undefined): number {
  const time = id?.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\dZ).*/, '$1-$2-$3:$4:$5');
  return Date.parse(time ?? '') || Infinity;
}

function uncoveredTime(ranges: readonly TimeRange[], atMs: number): AgentError {
  const asked = momentText(atMs);
  const before = ranges.findLast(({ toMs }) => toMs < atMs);
  const after = ranges.find(({ fromMs }) => fromMs > atMs);
  if (before !== undefined && after !== undefined) {
    const details = { before: momentText(before.toMs), after: momentText(after.fromMs) };
    const ends = `The nearest times that can be restored are ${details.before} and ${details.after}`;
    return new AgentError('LOG_GAP', `${asked} is in a gap of the log. ${ends}`, { details });
  }
  const [first, last] = [ranges[0], ranges.at(-1)];
  if (first === undefined || last === undefined)
    return new AgentError(
      'POINT_UNAVAILABLE',
      `cannot go to ${asked}: no log with a verified snapshot before it was found. \`snapshots.log\` turns the log on`,
    );
  const details = { from: momentText(first.fromMs), to: momentText(last.toMs) };
  const covered = `It covers ${details.from} to ${details.to}${ranges.length > 1 ? ', with gaps' : ''}`;
  const found =
    before === undefined
      ? `before the log. ${covered}`
      : `after the log. ${covered}. Its end is \`--at now\``;
  return new AgentError('POINT_UNAVAILABLE', `${asked} is ${found}`, { details });
}

/** Returns the snapshots whose history has a revision, the nearest first. */
function snapshotsWith(snapshots: readonly SnapshotManifest[], revision: number): SnapshotManifest[] {
  const having = snapshots.filter((manifest) => {
    const range = revisionsIn(manifest);
    return range !== undefined && range.first <= revision && revision <= range.last;
  });
  // Snapshots from after a wipe come last: the hosts began again at revision 1 with the old ID.
  const beganAgain = (one: SnapshotManifest): number =>
    Number(
      having.some(
        (other) =>
          other.clusterId === one.clusterId && other.revision > one.revision && other.takenAt < one.takenAt,
      ),
    );
  return having.toSorted((a, b) => beganAgain(a) - beganAgain(b) || a.revision - b.revision);
}

interface RevisionRange {
  readonly first: number;
  readonly last: number;
  /** The time with which `--at` gets to the end. Present if `last` is only an upper bound. */
  readonly lastMs?: number | undefined;
}

function revisionsIn(manifest: SnapshotManifest, mayCut = true): RevisionRange | undefined {
  if (!canBeLatest(manifest)) return undefined;
  const { compactRevision = manifest.revision } = manifest;
  const first = Math.max(1, mayCut ? compactRevision : manifest.revision);
  const last = committedRevisionOf(manifest);
  return first <= last ? { first, last } : undefined;
}

function revisionRanges(
  routes: readonly Route[],
  { snapshots }: PointSources,
  mayCut: boolean,
): RevisionRange[] {
  const ofLog = routes.flatMap((route) => {
    const [base] = route.bases;
    const lastMs = lastTimeOf(route);
    return base === undefined ? [] : [{ first: base.manifest.revision, last: route.revisionAtMost, lastMs }];
  });
  return [...snapshots.flatMap((manifest) => revisionsIn(manifest, mayCut) ?? []), ...ofLog];
}

function uncoveredRevision(ranges: readonly RevisionRange[], revision: number): AgentError {
  const [before] = ranges.filter(({ last }) => last < revision).sort((a, b) => b.last - a.last);
  const [after] = ranges.filter(({ first }) => first > revision).sort((a, b) => a.first - b.first);
  const end =
    before?.lastMs === undefined
      ? `revision ${before?.last ?? 0}`
      : `\`--at ${momentText(before.lastMs)}\` (revision ${before.last} or a little less)`;
  if (before !== undefined && after !== undefined) {
    const ends = `The nearest points that can be restored are ${end} and revision ${after.first}`;
    return new AgentError(
      'LOG_GAP',
      `revision ${revision} is in a gap of the snapshots and the log. ${ends}`,
    );
  }
  const found = `neither the log nor a verified snapshot has revision ${revision}`;
  if (after !== undefined)
    return new AgentError('POINT_UNAVAILABLE', `${found}. They begin with revision ${after.first}`);
  const first = Math.min(...ranges.map((range) => range.first));
  const covered = before === undefined ? '' : `. They cover revision ${first} to ${end}`;
  const save = 'If the running etcd still has it, run `lifeboat snapshot save` first';
  return new AgentError('POINT_UNAVAILABLE', `${found}${covered}. ${save}`);
}
