import {
  MAX_DISPUTES,
  type MemberDispute,
  type MemberRevision,
} from '../../formats/cluster/member-agreement.ts';
import { isAbout } from '../../formats/snapshot/member-dispute.ts';

// Decides from the revisions of the members after one entry which of them are disputed. Pure.

export type AgentRevision = MemberRevision & { readonly agent: string };

export interface RevisionComparison {
  readonly clusterId: string;
  readonly index: number;
  readonly at: string;
  /** One for each member that could tell. */
  readonly revisions: readonly AgentRevision[];
}

/**
 * Whether two members can be from one history. Wiped hosts found a cluster with the old IDs, and an
 * old member can follow its leader. If its history has no name, only its higher revision shows
 * that.
 */
export function areComparable(one: MemberRevision, other: MemberRevision): boolean {
  if (one.origin === other.origin) return true;
  const [unnamed, named] = one.origin === undefined ? [one, other] : [other, one];
  return unnamed.origin === undefined && unnamed.atLeast <= named.atMost;
}

export function differs(one: MemberRevision, other: MemberRevision): boolean {
  return one.atLeast > other.atMost || other.atLeast > one.atMost;
}

/** Whether two members are known to have the same revision. Bounds that overlap prove nothing. */
export function isEqual(one: MemberRevision, other: MemberRevision): boolean {
  return one.atLeast === other.atMost && other.atLeast === one.atMost;
}

/** Whether more than half of the answers contradict a member, and not each other. */
export function isOutvoted(member: MemberRevision, all: readonly MemberRevision[]): boolean {
  const against = all.filter((other) => differs(member, other));
  const sharing = (revision: number): number =>
    against.filter(({ atLeast, atMost }) => atLeast <= revision && revision <= atMost).length;
  return against.some(({ atLeast }) => 2 * sharing(atLeast) > all.length);
}

/**
 * Returns the disputes after a comparison. A member that was outvoted neither disputes nor confirms
 * another one, and a member that did not answer keeps its dispute.
 *
 * @param agreedIndexOf - The last entry at which a member was confirmed, or 0.
 * @returns Also the IDs of the members that another one has confirmed.
 */
export function disputesAfter(
  comparison: RevisionComparison,
  known: readonly MemberDispute[],
  agreedIndexOf: (memberId: string) => number,
): { readonly disputes: MemberDispute[]; readonly confirmed: string[] } {
  const { clusterId, at, revisions } = comparison;
  const openOf = ({ memberId }: MemberRevision): MemberDispute | undefined =>
    known.find((each) => isAbout(each, { clusterId, memberId }) && each.endedAt === undefined);
  const trusted = revisions.filter((each) => !isOutvoted(each, revisions) && !openOf(each)?.isOutvoted);
  const confirmed: string[] = [];
  let disputes = [...known];
  for (const member of revisions) {
    const open = openOf(member);
    const equal = trusted.filter((other) => other !== member && isEqual(member, other));
    let next = open;
    if (isOutvoted(member, revisions) || trusted.some((other) => differs(member, other))) {
      const agreedIndex = open?.agreedIndex ?? agreedIndexOf(member.memberId);
      next = strongerOf(open, newDispute(comparison, member, agreedIndex));
    } else if (equal.length > 0) {
      confirmed.push(member.memberId);
      next = open && endOf(open, equal, at);
    }
    if (next !== open) disputes = disputes.filter((each) => each !== open).concat(next ?? []);
  }
  return { disputes: disputes.slice(-MAX_DISPUTES), confirmed };
}

function strongerOf(open: MemberDispute | undefined, found: MemberDispute): MemberDispute {
  return open === undefined || (found.isOutvoted && !open.isOutvoted) ? found : open;
}

/** If a third member confirms one side of a tie, that side was never wrong, and no record stays. */
function endOf(open: MemberDispute, equal: readonly MemberRevision[], at: string): MemberDispute | undefined {
  const hasWon = !open.isOutvoted && equal.some(({ memberId }) => !open.against.includes(memberId));
  return hasWon ? undefined : { ...open, endedAt: at };
}

function newDispute(
  { clusterId, index, at, revisions }: RevisionComparison,
  member: AgentRevision,
  agreedIndex: number,
): MemberDispute {
  return {
    clusterId,
    memberId: member.memberId,
    agent: member.agent,
    at,
    index,
    revisionAtMost: Math.max(...revisions.map(({ atMost }) => atMost)),
    found: describeRevisions(index, revisions),
    against: revisions.filter((other) => differs(member, other)).map(({ memberId }) => memberId),
    isOutvoted: isOutvoted(member, revisions),
    // A higher index is from an earlier history with the same IDs.
    agreedIndex: agreedIndex < index ? agreedIndex : 0,
  };
}

/** Ends the disputes whose member has left the cluster, or all that contradicted it. */
export function disputesAmong(
  known: readonly MemberDispute[],
  { clusterId, memberIds }: { readonly clusterId: string; readonly memberIds: readonly string[] },
  at: string,
): MemberDispute[] {
  return known.map((each) => {
    const lasts = memberIds.includes(each.memberId) && each.against.some((id) => memberIds.includes(id));
    return lasts || each.clusterId !== clusterId ? each : { endedAt: at, ...each };
  });
}

/** For example `the revision after entry 30 is 27 on h1 and h2, and 7 on h3`. */
function describeRevisions(index: number, revisions: readonly AgentRevision[]): string {
  const textOf = ({ atLeast, atMost }: MemberRevision): string =>
    atLeast === atMost ? `${atLeast}` : `${atLeast} to ${atMost}`;
  const groups = [...new Set(revisions.map(textOf))].map((text) => {
    const agents = revisions.filter((each) => textOf(each) === text).map(({ agent }) => agent);
    return `${text} on ${agents.join(' and ')}`;
  });
  return `the revision after entry ${index} is ${groups.join(', and ')}`;
}
