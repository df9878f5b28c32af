import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import type { JoinDecision, MemberFacts } from '../../formats/recovery/membership.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { EtcdRun } from './assess-etcd.ts';
import { decideJoin, type JoinCircumstances, type JoinInput } from './decide-join.ts';
import { newHostError, unattendedMembers } from './lost-hosts.ts';
import { requireRoom } from './require-room.ts';

interface Looking {
  readonly self: string;
  /** All configured agents except this one. */
  readonly peers: readonly string[];
  /** Returns the facts about this host. */
  readonly own: (signal: AbortSignal) => Promise<Omit<JoinCircumstances, 'peers'>>;
  readonly call: CallAgent;
  readonly clock: Clock;
  readonly log: Log;
}

/** The decision, and the facts about the local etcd on which it is based. */
export interface PlannedJoin {
  readonly decided: JoinDecision;
  readonly localEtcd: EtcdRun;
}

const FACTS_TIMEOUT_MS = 15_000;
/** A removed member exits after ten heartbeats. If it was the leader, an election follows. */
const REMOVAL = { longestMs: 15_000, pollMs: 500 };

/**
 * Collects facts from all peers and decides how this host joins. Also checks that a member to be
 * replaced is unreachable. Changes nothing.
 *
 * @throws {AgentError} The errors of `decideJoin` and `requireRoom`. `MEMBER_ALIVE` if a peer can reach the member to
 *   be replaced.
 */
export async function planJoin(
  looking: Looking,
  input: JoinInput,
  signal: AbortSignal,
): Promise<PlannedJoin> {
  const { peers: answers, ...own } = await settledFacts(looking, signal);
  // This host never forgets itself.
  const peers = answers.map((facts) => ({
    ...facts,
    peerMembers: facts.peerMembers?.filter(({ agent }) => agent !== looking.self),
  }));
  const seen = { ...own, peers, peerNames: looking.peers };
  const decided = decideJoin(input, seen);
  if (isUnaskedEnlargement(input, decided, seen)) await refuseBesideDead(looking.call, decided, seen, signal);
  await requireRoom(looking.call, decided, peers, signal);
  const planned = { decided, localEtcd: own.localEtcd };
  const mayRun = own.unused !== undefined || own.isFoundedAlone === true;
  const urls = urlsOf(decided, peers).filter((url) => !mayRun || !own.peerUrls.includes(url));
  // The URLs of this host are probed once its etcd is stopped.
  if (input.kind === 'rejoin' || decided.etcdIs !== undefined || urls.length === 0) return planned;
  await Promise.all(
    decided.through.map(async (agent) => {
      const options = { timeoutMs: FACTS_TIMEOUT_MS, signal };
      const { answering } = await looking.call(agent, 'host.probe', { urls }, options);
      if (answering.length > 0)
        throw new AgentError(
          'MEMBER_ALIVE',
          `${agent} can still reach ${input.name} at ${answering.join(', ')}`,
        );
    }),
  );
  return planned;
}

/** Returns the facts of this host and of its peers, when a removal of its member has taken effect. */
async function settledFacts(looking: Looking, signal: AbortSignal): Promise<JoinCircumstances> {
  const { clock } = looking;
  const deadlineMs = clock.now() + REMOVAL.longestMs;
  for (;;) {
    // The facts of this host can take a while. The facts of the peers must not be older.
    const own = await looking.own(signal);
    const [peers, recorded] = await Promise.all([
      factsOfPeers(looking, signal),
      recordsOfPeers(looking, own, signal),
    ]);
    const seen = { ...own, peers, formerMembers: [...(own.formerMembers ?? []), ...recorded] };
    if (!isBeingRemoved(seen) || clock.now() >= deadlineMs) return seen;
    await clock.sleep(REMOVAL.pollMs, signal);
  }
}

function isBeingRemoved({ identity, localEtcd, peers }: JoinCircumstances): boolean {
  const others = peers
    .flatMap(({ etcd }) => etcd ?? [])
    .filter(({ clusterId }) => clusterId === identity?.clusterId);
  const isRemoved = others.some(
    ({ members }) => members.length > 0 && members.every(({ id }) => id !== identity?.memberId),
  );
  return isRemoved && (localEtcd.runs === 'yes' || others.some((etcd) => quorumOfMember(etcd) !== 'yes'));
}

/** Whether a rejoin adds a host that the cluster never had, although the operator did not ask for that. */
function isUnaskedEnlargement(
  input: JoinInput,
  { remove, reuse, clusterId }: JoinDecision,
  { status, identity, formerMembers = [] }: JoinCircumstances,
): boolean {
  if (input.kind !== 'rejoin' || input.enlarge === true) return false;
  const wasMember = [identity, ...formerMembers].some((member) => member?.clusterId === clusterId);
  return !wasMember && remove.length === 0 && reuse === undefined && status?.kind !== 'superseded';
}

/** @throws {AgentError} `MEMBER_IS_NEW` if a dead voter would stay beside the new one. */
async function refuseBesideDead(
  call: CallAgent,
  { through, memberName, voters }: JoinDecision,
  seen: JoinCircumstances,
  signal: AbortSignal,
): Promise<void> {
  const { agent, etcd } = seen.peers.find((peer) => through.includes(peer.agent)) ?? {};
  if (agent === undefined || etcd === undefined) return;
  const unattended = unattendedMembers(etcd.members, seen);
  if (unattended.length === 0) return;
  const urls = unattended.flatMap(({ peerUrls }) => peerUrls);
  const { answering } = await call(agent, 'host.probe', { urls }, { timeoutMs: FACTS_TIMEOUT_MS, signal });
  const dead = unattended.filter(({ peerUrls }) => !peerUrls.some((url) => answering.includes(url)));
  if (dead.length > 0) throw newHostError(memberName, dead, voters);
}

/** Returns the members that the peers have seen on this host. */
async function recordsOfPeers(
  { peers, call }: Looking,
  { memberName, peerUrls }: Pick<JoinCircumstances, 'memberName' | 'peerUrls'>,
  signal: AbortSignal,
): Promise<MemberIdentity[]> {
  const options = { timeoutMs: FACTS_TIMEOUT_MS, signal };
  const answers = await Promise.allSettled(
    peers.map((peer) => call(peer, 'member.known', { memberName, peerUrls }, options)),
  );
  return answers.flatMap((answer) => {
    const member = answer.status === 'fulfilled' ? answer.value.member : undefined;
    return member?.memberId === undefined ? [] : [{ clusterId: member.clusterId, memberId: member.memberId }];
  });
}

/** Returns the facts of the peers that respond. */
export async function factsOfPeers(
  { peers, call, log }: Pick<Looking, 'peers' | 'call' | 'log'>,
  signal: AbortSignal,
): Promise<MemberFacts[]> {
  const found = await Promise.all(
    peers.map(async (peer) => {
      try {
        return await call(peer, 'member.facts', {}, { timeoutMs: FACTS_TIMEOUT_MS, signal });
      } catch (error) {
        signal.throwIfAborted();
        log.debug({ peer, error: messageOf(error) }, 'cannot read the member facts of a peer');
        return [];
      }
    }),
  );
  return found.flat();
}

/** Returns the URLs of the members that the join removes. */
function urlsOf({ remove }: JoinDecision, peers: readonly MemberFacts[]): string[] {
  const gone = new Set(remove.map(({ id }) => id));
  const members = peers.flatMap(({ etcd }) => etcd?.members ?? []).filter(({ id }) => gone.has(id));
  return [...new Set(members.flatMap(({ peerUrls, clientUrls }) => [...peerUrls, ...clientUrls]))];
}
