import { peerLog } from '../../backup/peers/peer-log.ts';
import { markDisputed } from '../../backup/pieces/disputed-pieces.ts';
import type { LogSource, Piece } from '../../backup/pieces/log-source.ts';
import { asAgentError } from '../../base/errors/agent-error.ts';
import { disputesOf, type KnowsDisputes } from '../../formats/snapshot/member-dispute.ts';
import type { Sources } from './source-task.ts';

/** A host or the store that failed to list its pieces. */
export interface SilentSource {
  readonly name: string;
  readonly problem: string;
  /** Its release keeps no log, so it is known to have no pieces. */
  readonly isOlder?: true;
}

export interface GatheredLog {
  readonly pieces: readonly Piece[];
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
  return { pieces: markDisputed(lists.flat(), disputesOf([history.record, ...hosts]), agents), silent };
}

function silenceOf(error: unknown): Omit<SilentSource, 'name'> {
  const { code, message } = asAgentError(error);
  const isOlder = code === 'PEER_OUTDATED' || code === 'METHOD_UNKNOWN';
  return isOlder
    ? { problem: 'it runs an older release, which keeps no log', isOlder }
    : { problem: message };
}
