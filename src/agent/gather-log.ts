import { peerLog } from '../backup/peers/peer-log.ts';
import type { LogSource, Piece } from '../backup/pieces/log-source.ts';
import { chainsOf, type Chain } from '../backup/points/log-chains.ts';
import { asAgentError } from '../base/agent-error.ts';
import type { LineageRecord } from '../formats/generation.ts';
import { ancestorsOf, snapshotRelation } from '../health/history/ancestry.ts';
import type { AgentParts } from './agent-parts.ts';

export type LogParts = Pick<AgentParts, 'archive' | 'localLog' | 'call' | 'config' | 'history'>;

/** A history, and how it relates to the cluster of this host. */
export interface GatheredChain extends Chain<Piece> {
  /** `earlier`: a restore or an undo replaced that cluster. */
  readonly relation: 'current' | 'earlier' | 'foreign';
  /** The present cluster has the writes up to this revision. Restores discarded the later ones. */
  readonly keptUpToRevision: number;
}

/** A host or the store, whose pieces are unknown. */
export interface SilentSource {
  readonly name: string;
  readonly problem: string;
}

export interface GatheredLog {
  /** The current cluster first, then the earlier ones from the newest on, then foreign ones. */
  readonly chains: readonly GatheredChain[];
  readonly silent: readonly SilentSource[];
}

export interface GatherOptions {
  /** Pieces that ended before this time can be missing. */
  readonly sinceMs?: number | undefined;
  /** The off-site store. Its pieces come last, so a read prefers those of the hosts. */
  readonly store?: LogSource | undefined;
  /** Hosts that are not asked. */
  readonly without?: readonly string[];
}

const RELATIONS = ['current', 'earlier', 'foreign'] as const;

/** Lists the pieces of this host, of its peers and of the store. A source that fails is named, and left out. */
export async function gatherLog(
  { archive, localLog, call, config, history }: LogParts,
  { sinceMs, store, without = [] }: GatherOptions,
  signal: AbortSignal,
): Promise<GatheredLog> {
  const peers = config.mesh.peers.map(({ name }) => name).filter((name) => !without.includes(name));
  const sources = [archive?.source ?? localLog, ...peers.map((peer) => peerLog(call, peer)), store];
  const silent: SilentSource[] = [];
  const lists = await Promise.all(
    sources.map(async (source): Promise<Piece[]> => {
      if (source === undefined) return [];
      try {
        return (await source.list({ sinceMs }, signal)).map((piece) => ({ ...piece, source }));
      } catch (error) {
        signal.throwIfAborted();
        silent.push({ name: source.name, problem: silenceOf(error) });
        return [];
      }
    }),
  );
  const chains = chainsOf(lists.flat())
    .map((chain) => ({ ...chain, ...placeOf(chain.clusterId, history.record) }))
    .sort(compareChains);
  return { chains, silent };
}

function silenceOf(error: unknown): string {
  const { code, message } = asAgentError(error);
  const isOlder = code === 'PEER_OUTDATED' || code === 'METHOD_UNKNOWN';
  return isOlder ? 'it runs an older release, which keeps no log' : message;
}

function placeOf(
  clusterId: string,
  { clusterId: own = clusterId, generations }: LineageRecord,
): Omit<GatheredChain, keyof Chain> {
  const keptUpToRevision = ancestorsOf(own, generations).get(clusterId)?.upTo ?? 0;
  if (clusterId === own) return { relation: 'current', keptUpToRevision };
  const isForeign = snapshotRelation({ clusterId, revision: Infinity }, own, generations) === 'foreign';
  return { relation: isForeign && keptUpToRevision === 0 ? 'foreign' : 'earlier', keptUpToRevision };
}

/** Histories of the current cluster keep their order, so that a member that began again without data comes last. */
function compareChains(a: GatheredChain, b: GatheredChain): number {
  const byRelation = RELATIONS.indexOf(a.relation) - RELATIONS.indexOf(b.relation);
  return byRelation || (a.relation === 'current' ? 0 : endMsOf(b) - endMsOf(a));
}

function endMsOf({ pieces }: Chain): number {
  return pieces.reduce((latest, { lastMs = 0 }) => Math.max(latest, lastMs), 0);
}
