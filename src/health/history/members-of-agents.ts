import type { Generation, MemberIdentity } from '../../formats/cluster/generation.ts';

export type MemberOfAgent = MemberIdentity & { readonly agent: string };

/** Returns the members that are known to have run on the host of each agent: those it reported, and those of restores. */
export function membersOfAgents(known: {
  readonly peerMembers?: readonly MemberOfAgent[] | undefined;
  readonly generations: readonly Generation[];
}): MemberOfAgent[] {
  const restored = known.generations.flatMap(({ clusterId, members = [] }) =>
    members.map(({ agent, id }) => ({ agent, clusterId, memberId: id })),
  );
  return [...(known.peerMembers ?? []), ...restored];
}
