import type { MemberSeen } from '../../formats/recovery/host-facts.ts';
import type { JoinDecision, MemberFacts } from '../../formats/recovery/membership.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import { requireAddingMember } from './may-add-member.ts';

const CALL_TIMEOUT_MS = 15_000;

/**
 * Verifies that etcd would add this host after the removals of the join.
 *
 * @param peers - The facts of the reachable agents.
 * @throws {AgentError} `MEMBER_VOTER_DOWN`
 */
export async function requireRoom(
  call: CallAgent,
  { clusterId, remove, reuse }: JoinDecision,
  peers: readonly MemberFacts[],
  signal: AbortSignal,
): Promise<void> {
  const serving = peers.flatMap(({ agent, etcd }) =>
    etcd?.clusterId === clusterId && quorumOfMember(etcd) === 'yes' ? [{ agent, ...etcd }] : [],
  );
  const voters = (serving[0]?.members ?? []).filter(
    ({ id, isLearner }) => isLearner !== true && !remove.some((gone) => gone.id === id),
  );
  const servingIds = serving.map(({ memberId }) => memberId);
  const others = voters.filter(({ id }) => !servingIds.includes(id));
  if (reuse !== undefined || others.length === 0) return;
  const members = serving.map(async ({ agent, version }) => {
    const options = { timeoutMs: CALL_TIMEOUT_MS, signal };
    const links = await call(agent, 'member.links', {}, options).catch(() => undefined);
    const connectedIds = links?.connectedIds ?? (await answeringFrom(call, agent, others, signal));
    return { version, isStrict: links?.isStrict, connectedIds: [...servingIds, ...connectedIds] };
  });
  requireAddingMember(voters, await Promise.all(members));
}

/** A member can run without its agent. If etcd does not tell, an open peer port counts. */
async function answeringFrom(
  call: CallAgent,
  agent: string,
  members: readonly MemberSeen[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const options = { timeoutMs: CALL_TIMEOUT_MS, signal };
  const urls = members.flatMap(({ peerUrls }) => peerUrls);
  const { answering } = await call(agent, 'host.probe', { urls }, options);
  return members
    .filter(({ peerUrls }) => peerUrls.some((url) => answering.includes(url)))
    .map(({ id }) => id);
}
