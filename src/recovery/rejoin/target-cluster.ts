import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { MemberFacts } from '../../formats/recovery/membership.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';

/** The cluster that this host joins. All calls go through the agents of its members. */
export interface TargetCluster {
  members(signal: AbortSignal): Promise<Members>;
  /** Does not retry. Before another attempt, the caller must check whether the member was added. */
  add(
    member: { readonly peerUrls: readonly string[]; readonly isLearner: boolean },
    signal: AbortSignal,
  ): Promise<{ readonly memberId: string; readonly members: Members }>;
  remove(memberId: string, signal: AbortSignal): Promise<void>;
  promote(memberId: string, signal: AbortSignal): Promise<void>;
  /** Returns the URLs that accept a connection from a member's host. */
  reachable(urls: readonly string[], signal: AbortSignal): Promise<readonly string[]>;
}

export type Members = NonNullable<MemberFacts['etcd']>['members'];

interface DoorOptions {
  readonly clusterId: string;
  readonly through: readonly string[];
  readonly call: CallAgent;
  readonly clock: Clock;
}

const CALL_TIMEOUT_MS = 20_000;
const RETRY_MS = 1000;
/**
 * etcd refuses changes until its members have been connected for five seconds (etcd:
 * server/etcdserver/server.go, HealthInterval).
 */
const SETTLE_MS = 30_000;
const TEMPORARY_ERRORS: ReadonlySet<string> = new Set([
  'ETCD_TIMEOUT',
  'ETCD_UNREACHABLE',
  'MEMBER_NO_QUORUM',
  // The links to other agents open shortly after the agent starts.
  'PEER_UNREACHABLE',
  'PEER_TIMEOUT',
]);

/**
 * Each call tries the agents in turn.
 *
 * @throws {AgentError} The error of the last agent: `MEMBER_NO_QUORUM`, `PEER_UNREACHABLE`,
 *   `ETCD_REFUSED`, …
 */
export function targetCluster({ clusterId, through, call, clock }: DoorOptions): TargetCluster {
  const askAny = async <T>(one: (agent: string) => Promise<T>, signal: AbortSignal): Promise<T> => {
    let last = new AgentError('MEMBER_NO_QUORUM', `no known agent serves cluster ${clusterId}`);
    for (const agent of through) {
      try {
        return await one(agent);
      } catch (error) {
        signal.throwIfAborted();
        last = asAgentError(error);
        if (!isWorthOtherAgent(last)) throw last;
      }
    }
    throw last;
  };
  const ask = async <T>(one: (agent: string) => Promise<T>, signal: AbortSignal): Promise<T> =>
    await retryWhileSettling(() => askAny(one, signal), clock, signal);
  const options = (signal: AbortSignal) => ({ timeoutMs: CALL_TIMEOUT_MS, signal });
  return {
    members: async (signal) =>
      await ask(async (agent) => {
        const { etcd } = await call(agent, 'member.facts', {}, options(signal));
        if (etcd?.clusterId === clusterId && quorumOfMember(etcd) === 'yes') return etcd.members;
        throw new AgentError('MEMBER_NO_QUORUM', `${agent} does not serve cluster ${clusterId} with quorum`);
      }, signal),
    add: async (member, signal) =>
      await askAny(async (agent) => {
        const params = { clusterId, ...member };
        return await call(agent, 'member.add', params, options(signal));
      }, signal),
    remove: async (memberId, signal) => {
      await ask((agent) => call(agent, 'member.remove', { clusterId, memberId }, options(signal)), signal);
    },
    promote: async (memberId, signal) => {
      await askAny(
        (agent) => call(agent, 'member.promote', { clusterId, memberId }, options(signal)),
        signal,
      );
    },
    reachable: async (urls, signal) =>
      await ask(
        async (agent) => (await call(agent, 'host.probe', { urls }, options(signal))).answering,
        signal,
      ),
  };
}

/**
 * Retries for 30 seconds while the cluster or the links between agents become ready.
 *
 * @throws {AgentError} The last error after that time. Other errors at once.
 */
export async function retryWhileSettling<T>(
  ask: () => Promise<T>,
  clock: Clock,
  signal: AbortSignal,
): Promise<T> {
  const deadline = clock.now() + SETTLE_MS;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      signal.throwIfAborted();
      if (clock.now() >= deadline || !TEMPORARY_ERRORS.has(asAgentError(error).code)) throw error;
      await clock.sleep(RETRY_MS, signal);
    }
  }
}

function isWorthOtherAgent({ code }: AgentError): boolean {
  return TEMPORARY_ERRORS.has(code) || code.startsWith('PEER_');
}
