import { compareHistories } from '../../../formats/cluster/history.ts';
import { committedRevisionOf } from '../../../formats/snapshot/committed-revision.ts';
import { isPointSnapshot, pointRecordOf } from '../../../formats/snapshot/point-snapshot.ts';
import { isDisputed } from '../../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { isReceived } from '../ranking/ranking.ts';
import { canBeLatest, isVerified } from '../verify/grade.ts';
import {
  applyKeepRules,
  NEWEST_BOOTED,
  NEWEST_VERIFIED,
  type KeepDecision,
  type KeepPolicy,
} from './keep-rules.ts';

export interface RetentionRule {
  /** Which snapshots of this host to keep. */
  readonly keep: KeepPolicy;
  /** Number of snapshots from other hosts to keep. */
  readonly keepReceived: number;
  /** IDs to keep in any case: in use, or just taken from a member that is behind. */
  readonly protect?: ReadonlySet<string>;
  /** IDs of the snapshots from which the log is replayed. */
  readonly logBases?: readonly string[];
}

/** A reason to keep snapshots, of which each is the only one with its data. */
const HIGHEST_REVISION = 'highest revision of its cluster';
const BASE_OF_LOG = 'base of the log';
export const HAS_LOST_DATA = 'has data that its cluster has lost';

const RECENT_POINT = 'recent point in time';
const POINTS = { count: 5, withinMs: 24 * 3_600_000 } as const;

/**
 * Decides for each snapshot of a host whether to keep it, in the order of the list. `applyKeepRules`
 * describes the rules. Beyond them, these always stay:
 *
 * - pinned and imported snapshots, and those that `findEndedHistory` returned. They are not counted.
 * - the highest revision of each cluster, because no other snapshot contains its data.
 * - the bases of the log.
 *
 * Points in time have their own rule: see `decidePoints`.
 *
 * Of the snapshots from other hosts, only the newest `keepReceived` and pinned ones stay. So a peer
 * can neither push out the snapshots of this host, nor fill its disk.
 *
 * @param newestFirst - All snapshots, as `newestFirst` sorts them.
 */
export function decideRetention(
  newestFirst: readonly SnapshotManifest[],
  { keep, keepReceived, protect = new Set(), logBases = [] }: RetentionRule,
): KeepDecision[] {
  const taken = newestFirst.filter((manifest) => !isPointSnapshot(manifest));
  const own = taken.filter((manifest) => !isReceived(manifest));
  const received = taken.filter(isReceived);
  const inUse = [...protect].map((id) => [id, 'in use'] as const);
  const highest = [...findHighest(own)].map((id) => [id, HIGHEST_REVISION] as const);
  const decisions = [
    ...decidePoints(newestFirst.filter(isPointSnapshot), own.find(canBeLatest), protect),
    ...applyKeepRules(own, keep, {
      uncounted: reasonsOf(own, uncountedReason),
      counted: new Map([...highest, ...inUse]),
    }),
    ...applyKeepRules(
      received,
      { last: keepReceived },
      {
        uncounted: reasonsOf(received, (each) => (each.endsHistory ? HAS_LOST_DATA : pinnedReason(each))),
        counted: new Map(inUse),
      },
    ),
  ];
  const byId = new Map(decisions.map((decision) => [decision.manifest.id, decision]));
  for (const { manifest, reasons } of decisions.filter((each) => logBases.includes(each.manifest.id)))
    byId.set(manifest.id, { manifest, isKept: true, reasons: [...reasons, BASE_OF_LOG] });
  return newestFirst.flatMap(({ id }) => byId.get(id) ?? []);
}

/**
 * An operator makes a point in time to use it soon, and can make it again. So only the last few stay, until
 * the newest snapshot is a day younger than they are.
 */
function decidePoints(
  points: readonly SnapshotManifest[],
  newest: SnapshotManifest | undefined,
  protect: ReadonlySet<string>,
): KeepDecision[] {
  const madeMs = (point: SnapshotManifest): number =>
    Date.parse(pointRecordOf(point)?.madeAt ?? point.takenAt);
  const fromMs = newest === undefined ? -Infinity : Date.parse(newest.takenAt) - POINTS.withinMs;
  return points
    .toSorted((a, b) => madeMs(b) - madeMs(a))
    .map((manifest, rank) => {
      const reasons = [
        pinnedReason(manifest),
        protect.has(manifest.id) ? 'in use' : undefined,
        rank < POINTS.count && madeMs(manifest) >= fromMs ? RECENT_POINT : undefined,
      ].filter((reason) => reason !== undefined);
      return { manifest, isKept: reasons.length > 0, reasons };
    });
}

/** Returns the IDs of the snapshots to remove: those from other hosts first, then the oldest first. */
export function chooseExpired(newestFirst: readonly SnapshotManifest[], rule: RetentionRule): string[] {
  return idsToRemove(decideRetention(newestFirst, rule).filter(({ isKept }) => !isKept));
}

/**
 * Returns the IDs of the snapshots to remove for a new one, in this order. If the expired snapshots do
 * not free enough space, copies from other hosts follow. Then come newer ones, as if only the newest
 * were to be kept, and at last the newest booted one and the bases of the log: a new snapshot is worth
 * more than an old one. The newest verified snapshot and pinned ones always stay. If the space cannot be reached, returns
 * only the expired ones.
 */
export function chooseForRoom(
  newestFirst: readonly SnapshotManifest[],
  { missingBytes, ...rule }: RetentionRule & { readonly missingBytes: number },
): string[] {
  const expired = chooseExpired(newestFirst, rule);
  const hasOwn = newestFirst.some((manifest) => canBeLatest(manifest) && !isReceived(manifest));
  const fewest = decideRetention(newestFirst, { ...rule, keep: { last: 1 }, keepReceived: 1 });
  const dispensable = fewest.filter(({ manifest, reasons }) =>
    reasons.every((reason) => isDispensable(manifest, reason, hasOwn)),
  );
  const isLast = ({ manifest, isKept }: KeepDecision): boolean =>
    isKept && !isReceived(manifest) && !isPointSnapshot(manifest);
  const others = idsToRemove(dispensable.filter((decision) => !isLast(decision)));
  const sizes = new Map(newestFirst.map(({ id, sizeBytes }) => [id, sizeBytes]));
  const chosen: string[] = [];
  let freedBytes = 0;
  for (const id of new Set([...expired, ...others, ...idsToRemove(dispensable)])) {
    if (freedBytes >= missingBytes) break;
    chosen.push(id);
    freedBytes += sizes.get(id) ?? 0;
  }
  return freedBytes >= missingBytes ? chosen : expired;
}

/** Whether a reason to keep a snapshot does not count if there is no space for a new one. */
function isDispensable(manifest: SnapshotManifest, reason: string, hasOwn: boolean): boolean {
  if (reason === RECENT_POINT) return hasOwn;
  if (reason === BASE_OF_LOG) return true;
  if (!isReceived(manifest)) return reason === NEWEST_BOOTED;
  return hasOwn && [NEWEST_BOOTED, NEWEST_VERIFIED, 'last'].includes(reason);
}

function idsToRemove(decisions: readonly KeepDecision[]): string[] {
  const oldestFirst = decisions.map(({ manifest }) => manifest).reverse();
  const own = oldestFirst.filter((manifest) => !isReceived(manifest));
  return [...oldestFirst.filter(isReceived), ...own].map(({ id }) => id);
}

function reasonsOf(
  manifests: readonly SnapshotManifest[],
  reasonOf: (manifest: SnapshotManifest) => string | undefined,
): Map<string, string> {
  return new Map(
    manifests.flatMap((manifest) => {
      const reason = reasonOf(manifest);
      return reason === undefined ? [] : [[manifest.id, reason] as const];
    }),
  );
}

function pinnedReason({ pin }: SnapshotManifest): string | undefined {
  return pin === undefined ? undefined : `pinned: ${pin.reason}`;
}

/**
 * Returns why a snapshot stays in any case, without a slot of a rule. An imported file is often old, and
 * must not disappear at the next scheduled run.
 */
export function uncountedReason(manifest: SnapshotManifest): string | undefined {
  if (manifest.endsHistory === true) return HAS_LOST_DATA;
  return pinnedReason(manifest) ?? (manifest.trigger === 'import' ? 'imported' : undefined);
}

/**
 * Returns the snapshots with more data than the one just taken, although both belong to the same
 * cluster: the one with the highest revision, and the highest verified one.
 *
 * The cluster has then lost data, for example because wiped hosts formed an empty cluster with the
 * old ID. When that cluster reaches the old revision, the revision no longer shows which snapshot
 * has the lost data.
 */
export function findEndedHistory(
  all: readonly SnapshotManifest[],
  justTaken: SnapshotManifest,
): SnapshotManifest[] {
  const { clusterId, revision } = justTaken;
  if (clusterId === undefined || isDisputed(justTaken)) return [];
  const own = all.filter((manifest) => manifest.clusterId === clusterId && !isReceived(manifest));
  const highest = findHighest(own);
  return all.filter(
    (manifest) =>
      highest.has(manifest.id) && committedRevisionOf(manifest) > revision && manifest.endsHistory !== true,
  );
}

/** Returns the IDs of the highest revision of each cluster, and of the highest verified one. */
function findHighest(newestFirst: readonly SnapshotManifest[]): Set<string> {
  const manifests = newestFirst.filter(
    (each) => !isDisputed(each) && each.trigger !== 'import' && each.grade !== 'failed',
  );
  const highest = new Map<string, SnapshotManifest>();
  for (const manifest of manifests) {
    // The newest snapshot names the present history. `endsHistory` keeps the end of each other one.
    const newest = manifests.find(({ clusterId }) => clusterId === manifest.clusterId) ?? manifest;
    if (compareHistories(manifest, newest) === 'other') continue;
    const cluster = manifest.clusterId ?? 'unknown';
    for (const key of isVerified(manifest) ? [cluster, `${cluster} verified`] : [cluster]) {
      if (manifest.revision > (highest.get(key)?.revision ?? -1)) highest.set(key, manifest);
    }
  }
  return new Set([...highest.values()].map(({ id }) => id));
}

/** Returns why an operator must confirm the removal of a snapshot. `undefined` if other snapshots have its data. */
export function whyKept(all: readonly SnapshotManifest[], id: string): string | undefined {
  const manifest = all.find((each) => each.id === id);
  if (manifest === undefined || !isVerified(manifest)) return undefined;
  const newestFirst = isReceived(manifest) ? all : all.filter((each) => !isReceived(each));
  const newest = newestFirst.find(canBeLatest) ?? newestFirst.find(isVerified);
  if (newest === manifest) return 'is the newest verified snapshot on this host';
  const { clusterId = 'unknown', endsHistory } = manifest;
  if (endsHistory === true) return `has data that cluster ${clusterId} has lost`;
  return findHighest(newestFirst).has(id) ? `has the highest revision of cluster ${clusterId}` : undefined;
}
