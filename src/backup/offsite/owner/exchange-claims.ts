import { asAgentError } from '../../../base/errors/agent-error.ts';
import type { ClaimExchange } from '../../../formats/offsite/store-claim.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';

const TIMEOUT_MS = 3000;

type Host = Pick<OffsiteContext, 'claim' | 'cluster' | 'location'>;

/** Returns what this host tells its peers. */
export function claimToSend({ claim, cluster }: Host): ClaimExchange {
  const { location, clusterIds } = claim.file;
  return { clusterId: cluster().id, location, clusterIds };
}

/**
 * Takes over the claim of a peer in the same cluster. A practice host that reaches the agents of
 * production is in another one.
 *
 * @returns Whether the claim of this host has changed.
 */
export async function acceptClaim(
  host: Host,
  { clusterId, location, clusterIds }: ClaimExchange,
): Promise<boolean> {
  if (clusterId !== host.cluster().id) return false;
  return await host.claim.extend({ location: location === host.location ? location : undefined, clusterIds });
}

/** Tells each peer the claim of this host, and accepts theirs. Leaves out peers that do not answer. */
export async function exchangeClaims(
  host: Host & Pick<OffsiteContext, 'identity'>,
  call: CallAgent,
  signal: AbortSignal,
): Promise<void> {
  const ask = async (peer: string): Promise<ClaimExchange | undefined> => {
    try {
      return await call(peer, 'offsite.exchange', claimToSend(host), { timeoutMs: TIMEOUT_MS, signal });
    } catch (error) {
      signal.throwIfAborted();
      const { id } = host.cluster();
      // A host with 0.1.0 has no claim, and stores the copies of its cluster without one.
      const isEarlier = asAgentError(error).code === 'PEER_OUTDATED' && id !== undefined;
      return isEarlier ? { clusterId: id, clusterIds: [id] } : undefined;
    }
  };
  for (const answer of await Promise.all(host.identity.peers.map(({ name }) => ask(name)))) {
    if (answer !== undefined) await acceptClaim(host, answer);
  }
}
