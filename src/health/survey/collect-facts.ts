import type { LogSource } from '../../backup/pieces/log-source.ts';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { mismatchOf } from '../../base/errors/key-mismatch.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { HostFacts } from '../../formats/recovery/host-facts.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import { findSnapshotAhead } from '../advice/actions/find-snapshot-ahead.ts';
import { findMemberAhead } from '../advice/actions/restore-lost-data.ts';
import type { SilentHost } from '../assessment/members/evidence.ts';
import { quorumOfMember } from '../assessment/members/member-quorum.ts';
import { urlsToProbe } from '../assessment/members/other-members.ts';
import { withoutOperations } from '../history/merge-generations.ts';

export interface Planner {
  readonly coordinator: string;
  /** All configured agents, including this one. */
  readonly agents: readonly string[];
  readonly call: CallAgent;
  readonly clock: Clock;
  /** Operations that never took place, according to the operator of this host. */
  readonly rejected: readonly string[];
  /** The pieces on this host, from which a plan counts writes that no member has. */
  readonly localLog?: LogSource;
}

export interface CollectedFacts {
  readonly facts: readonly HostFacts[];
  readonly silent: readonly SilentHost[];
  readonly openUrls: readonly string[];
}

export const FACTS_TIMEOUT_MS = 30_000;

/** Collects the facts from all agents, sorted by agent name. `silent` lists unreachable agents. */
export async function collectFacts(
  { call, rejected }: Pick<Planner, 'call' | 'rejected'>,
  agents: readonly string[],
  signal: AbortSignal,
): Promise<CollectedFacts> {
  const first = await askHosts({ call, rejected }, agents, signal);
  // The hosts answer at different moments, and a cluster that takes writes has moved on meanwhile.
  const behind = first.facts.filter((host) => seemsBehind(host, first.facts)).map(({ agent }) => agent);
  const again = (await askHosts({ call, rejected }, behind, signal)).facts;
  const facts = first.facts.map((host) => again.find(({ agent }) => agent === host.agent) ?? host);
  const openUrls = await probeMembers(call, facts, signal);
  return { facts: facts.sort(byAgent), silent: first.silent.sort(byAgent), openUrls };
}

/** Whether a stopped member or a snapshot has more than this member with quorum. That would be a loss of data. */
function seemsBehind({ etcd }: HostFacts, hosts: readonly HostFacts[]): boolean {
  if (etcd === undefined || quorumOfMember(etcd) !== 'yes') return false;
  const snapshots = hosts.flatMap((host) => host.snapshots);
  return (findMemberAhead(etcd, hosts) ?? findSnapshotAhead(etcd, snapshots)) !== undefined;
}

async function askHosts(
  { call, rejected }: Pick<Planner, 'call' | 'rejected'>,
  agents: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly facts: HostFacts[]; readonly silent: SilentHost[] }> {
  const facts: HostFacts[] = [];
  const silent: SilentHost[] = [];
  await Promise.all(
    agents.map(async (agent) => {
      try {
        const found = await call(agent, 'host.facts', {}, { timeoutMs: FACTS_TIMEOUT_MS, signal });
        facts.push({
          ...found,
          found: stateOf(found),
          generations: withoutOperations(found.generations, rejected),
        });
      } catch (error) {
        signal.throwIfAborted();
        const isOutdated = error instanceof AgentError && error.code === 'PEER_OUTDATED';
        const mismatch = mismatchOf(error);
        silent.push({
          agent,
          message: messageOf(error),
          ...(isOutdated ? { isOutdated } : {}),
          ...(mismatch && { mismatch }),
        });
      }
    }),
  );
  return { facts, silent };
}

/** Release 0.1.0 calls every etcd that does not respond `restarting`. Only a closed port supports that. */
function stateOf({ release, found, etcdProblem = '' }: HostFacts): HostFacts['found'] {
  const isGuess = release === '0.1.0' && found === 'restarting' && !etcdProblem.includes('ECONNREFUSED');
  return isGuess ? 'running' : found;
}

/** Returns the URLs of members without an answering agent that accept connections from any host. */
async function probeMembers(
  call: CallAgent,
  facts: readonly HostFacts[],
  signal: AbortSignal,
): Promise<string[]> {
  const urls = urlsToProbe(facts);
  if (urls.length === 0) return [];
  const found = await Promise.all(
    facts.map(({ agent }) => probeFrom(call, agent, urls, signal).catch(() => [])),
  );
  signal.throwIfAborted();
  return [...new Set(found.flat())];
}

function byAgent(a: { readonly agent: string }, b: { readonly agent: string }): number {
  return a.agent < b.agent ? -1 : 1;
}

/** Asks an agent which URLs accept a TCP connection from its host. */
export async function probeFrom(
  call: CallAgent,
  agent: string,
  urls: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const { answering } = await call(agent, 'host.probe', { urls }, { timeoutMs: CALL_TIMEOUT_MS, signal });
  return answering;
}

const CALL_TIMEOUT_MS = 30_000;
