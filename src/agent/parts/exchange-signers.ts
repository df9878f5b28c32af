import type { Signers } from '../../formats/agents/signers.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { Signer } from '../../host/identity/signers.ts';
import type { MeshPeer } from '../../mesh/mesh-options.ts';
import type { AgentParts } from './agent-parts.ts';

const TIMEOUT_MS = 10_000;

/** Returns the list of the peer, after it has merged that of this host. */
export async function exchangeSigners(
  { config, signerList, call }: Pick<AgentParts, 'config' | 'signerList' | 'call'>,
  peer: string,
  signal: AbortSignal,
): Promise<Signers> {
  const answer = await call(peer, 'signers.exchange', signerList.signers, { timeoutMs: TIMEOUT_MS, signal });
  await signerList.learn(signerOf(config, peer), answer);
  return answer;
}

export function signerOf({ mesh }: Config, name: string): Signer {
  const peers: readonly MeshPeer[] = mesh.peers;
  const certificateSha256 = peers.find((peer) => peer.name === name)?.certificateSha256;
  return { name, ...(certificateSha256 === undefined ? {} : { certificateSha256 }) };
}
