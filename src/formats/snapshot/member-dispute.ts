import type { MemberDispute } from '../cluster/member-agreement.ts';
import { isPointSnapshot } from './point-snapshot.ts';
import type { SnapshotManifest } from './snapshot-manifest.ts';

// Tells which data a dispute about a member's revision applies to.

/** The facts or the vitals of a host, or its `lineage.json`. */
export interface KnowsDisputes {
  readonly disputes?: readonly MemberDispute[] | undefined;
}

interface Member {
  readonly clusterId?: string | undefined;
  readonly memberId?: string | undefined;
}

/** Returns the disputes that some hosts know. A majority on one host settles a tie on another. */
export function disputesOf(hosts: readonly KnowsDisputes[]): MemberDispute[] {
  const all = hosts.flatMap(({ disputes = [] }) => disputes);
  const outvoted = all.filter(({ isOutvoted }) => isOutvoted);
  const isSettled = ({ clusterId, memberId: own, against, at }: MemberDispute): boolean => {
    const hasLost = (memberId: string): boolean =>
      outvoted.some((each) => isAbout(each, { clusterId, memberId }) && wasOpenAt(each, Date.parse(at)));
    return hasLost(own) || against.every(hasLost);
  };
  return [...outvoted, ...all.filter((each) => !each.isOutvoted && !isSettled(each))];
}

/**
 * Returns the dispute about the data that a member has now, or `undefined` if no host knows one.
 */
export function disputeOfMember(hosts: readonly KnowsDisputes[], member: Member): MemberDispute | undefined {
  return disputesOf(hosts).find((each) => isAbout(each, member) && each.endedAt === undefined);
}

/** Returns the dispute about a snapshot. A point in time has only the member ID of its base. */
export function disputeOfSnapshot(
  hosts: readonly KnowsDisputes[],
  manifest: SnapshotManifest,
): MemberDispute | undefined {
  if (isPointSnapshot(manifest)) return undefined;
  const index = lastEntryIn(manifest) ?? Infinity;
  return disputesOf(hosts).find(
    (each) =>
      isAbout(each, manifest) && index > each.agreedIndex && wasOpenAt(each, Date.parse(manifest.takenAt)),
  );
}

/** Returns that dispute as a clause about the snapshot. */
export function doubtFromDispute(
  hosts: readonly KnowsDisputes[],
  manifest: SnapshotManifest,
): string | undefined {
  const dispute = disputeOfSnapshot(hosts, manifest);
  return dispute && `its member is disputed: ${dispute.found}`;
}

export function lastEntryIn({ logEnd, history, consistentIndex }: SnapshotManifest): number | undefined {
  return logEnd?.index ?? history?.index ?? consistentIndex;
}

/** Whether a dispute applies to the revisions that its agent has noted beside some entries. */
export function spoilsEntries(
  dispute: MemberDispute,
  { lastIndex, fromMs = 0 }: { readonly lastIndex: number; readonly fromMs: number | undefined },
): boolean {
  return lastIndex > dispute.agreedIndex && wasOpenAt(dispute, fromMs);
}

export function isAbout(dispute: MemberDispute, { clusterId, memberId }: Member): boolean {
  return dispute.clusterId === clusterId && dispute.memberId === memberId;
}

function wasOpenAt({ endedAt }: MemberDispute, atMs: number): boolean {
  return endedAt === undefined || atMs <= Date.parse(endedAt);
}
