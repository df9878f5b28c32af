import { peerLog } from '../../backup/peers/peer-log.ts';
import { markDisputed } from '../../backup/pieces/disputed-pieces.ts';
import type { LogSource, Piece } from '../../backup/pieces/log-source.ts';
import { chainsOf, type Chain } from '../../backup/points/log-chains.ts';
import { asAgentError } from '../../base/agent-error.ts';
import { disputesOf, type KnowsDisputes } from '../../formats/member-dispute.ts';
import type { Sources } from './source-task.ts';

/** A history, and how it relates to the cluster of this host. */
export interface GatheredChain extends Chain<Piece> {
  readonly relation: 'current' | 'other';
}

/** A host or the store that failed to list its pieces. */
export interface SilentSource {
  readonly name: string;
  readonly problem: string;
  /** Its release keeps no log, so it is known to have no pieces. */
  readonly isOlder?: true;
}

export interface GatheredLog {
  /** The chains, the highest revision first, so that the chain of a wiped member comes last. */
  readonly chains: readonly GatheredChain[];
  readonly silent: readonly SilentSource[];
}

export interface GatherOptions {
  /** The off-site store. Its pieces come last, so a read prefers those of the hosts. */
  readonly store?: LogSource | undefined;
  readonly without?: readonly string[];
  /** The facts of other hosts, which can know more disputes than this one. */
  readonly hosts?: readonly KnowsDisputes[];
}

/** Lists the pieces of this host, of its peers and of the store. A source that fails is named, and left out. */
export async function gatherLog(
  { archive, localLog, planner: { call, agents, coordinator }, history }: Sources,
  { store, without = [], hosts = [] }: GatherOptions,
  signal: AbortSignal,
): Promise<GatheredLog> {
  const peers = agents.filter((name) => name !== coordinator && !without.includes(name));
  const sources = [archive?.source ?? localLog, ...peers.map((peer) => peerLog(call, peer)), store];
  const silent: SilentSource[] = [];
  const lists = await Promise.all(
    sources.map(async (source): Promise<Piece[]> => {
      if (source === undefined) return [];
      try {
        return (await source.list({}, signal)).map((piece) => ({ source, ...piece }));
      } catch (error) {
        signal.throwIfAborted();
        silent.push({ name: source.name, ...silenceOf(error) });
        return [];
      }
    }),
  );
  const pieces = markDisputed(lists.flat(), disputesOf([history.record, ...hosts]), agents);
  const chains = chainsOf(pieces).map((chain): GatheredChain => {
    const { clusterId = chain.clusterId } = history.record;
    return { ...chain, relation: chain.clusterId === clusterId ? 'current' : 'other' };
  });
  return { chains, silent };
}

function silenceOf(error: unknown): Omit<SilentSource, 'name'> {
  const { code, message } = asAgentError(error);
  const isOlder = code === 'PEER_OUTDATED' || code === 'METHOD_UNKNOWN';
  return isOlder
    ? { problem: 'it runs an older release, which keeps no log', isOlder }
    : { problem: message };
}
