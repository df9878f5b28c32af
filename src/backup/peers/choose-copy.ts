import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { newestFirst, type Lineage } from '../catalog/ranking/ranking.ts';
import { describeState } from '../catalog/ranking/state-beside-keys.ts';
import { canBeLatest } from '../catalog/verify/grade.ts';

/** The newest verified snapshots of one host. */
export interface HostSnapshots {
  readonly agent: string;
  readonly snapshots: readonly SnapshotManifest[];
}

/** A snapshot that a host must fetch, and the hosts that have it. */
export interface MissingCopy {
  readonly manifest: SnapshotManifest;
  readonly holders: readonly string[];
}

interface CopyRule {
  /** Number of hosts that must have a copy, beside the one that took the snapshot. */
  readonly copies: number;
  readonly lineage: (manifest: SnapshotManifest) => Lineage;
}

/**
 * Returns whether a host may copy a snapshot to others: a verified, undisputed one of the current cluster. The
 * data of an imported file can be from anywhere.
 */
export function isWorthCopying(manifest: SnapshotManifest, lineage: CopyRule['lineage']): boolean {
  return (
    canBeLatest(manifest) && manifest.kind !== 'imported' && ['own', 'unknown'].includes(lineage(manifest))
  );
}

/**
 * Returns the copy that `self` must fetch, or `undefined`. There is no leader: all hosts compute the
 * same answer from the same facts. The ID of the snapshot decides which hosts fetch it, so that they
 * take turns.
 *
 * @param hosts - All hosts that respond, also `self`.
 */
export function chooseMissingCopy(
  hosts: readonly HostSnapshots[],
  self: string,
  { copies, lineage }: CopyRule,
): MissingCopy | undefined {
  const all = hosts
    .flatMap(({ snapshots }) => snapshots)
    .filter((manifest) => isWorthCopying(manifest, lineage));
  const [manifest] = newestFirst(all, { lineage });
  if (manifest === undefined) return undefined;
  const lacking = hosts
    .filter(({ snapshots }) => !snapshots.some((each) => hasSameData(each, manifest)))
    .map(({ agent }) => agent)
    .sort();
  const wanted = copies + 1 - (hosts.length - lacking.length);
  const first = Number.parseInt(manifest.id.slice(-6), 16) % Math.max(1, lacking.length);
  const receivers = [...lacking.slice(first), ...lacking.slice(0, first)].slice(0, Math.max(0, wanted));
  if (!receivers.includes(self)) return undefined;
  const holders = hosts.filter(({ snapshots }) => snapshots.some(({ id }) => id === manifest.id));
  return { manifest, holders: holders.map(({ agent }) => agent) };
}

/**
 * Returns the snapshots of other hosts with newer data than the newest verified one of this host,
 * newest first. `stored` are those of this host, newest first.
 */
export function findNewerElsewhere(
  stored: readonly SnapshotManifest[],
  others: readonly HostSnapshots[],
  lineage: CopyRule['lineage'],
): MissingCopy[] {
  const here = stored.find(canBeLatest);
  const holders = new Map<string, string[]>();
  for (const { agent, snapshots } of others)
    for (const { id } of snapshots) holders.set(id, [...(holders.get(id) ?? []), agent]);
  const known = new Map(others.flatMap(({ snapshots }) => snapshots).map((each) => [each.id, each]));
  const sorted = newestFirst([...known.values(), ...(here === undefined ? [] : [here])], { lineage });
  const end = here === undefined ? sorted.length : sorted.findIndex((each) => hasSameData(each, here));
  return sorted.slice(0, end).map((manifest) => ({ manifest, holders: holders.get(manifest.id) ?? [] }));
}

/** Two snapshots of one cluster at the same revision have the same keys, but can have other users. */
function hasSameData(a: SnapshotManifest, b: SnapshotManifest): boolean {
  if (a.id === b.id) return true;
  const isCommitted = a.logEnd === undefined && b.logEnd === undefined;
  const hasSameKeys = isCommitted && a.clusterId === b.clusterId && a.revision === b.revision;
  return canBeLatest(a) && hasSameKeys && describeState(a) === describeState(b);
}
