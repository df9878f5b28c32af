import { createHmac, createPrivateKey, sign, type KeyObject } from 'node:crypto';
import type { Signers } from '../formats/agents/signers.ts';
import type { AgentSignature } from '../formats/offsite/copy-manifest.ts';
import { certificatesIn } from './certificate-chain.ts';
import { readSecret } from './link/shared-secret.ts';
import type { MeshOptions } from './mesh-options.ts';
import { readTlsMaterial } from './tls-material.ts';

/** How this agent and its peers authenticate each other, and whose signatures count. */
export interface MeshIdentity extends Pick<MeshOptions, 'self' | 'peers' | 'tls' | 'secretFile'> {
  /** `mesh.formerPeers` */
  readonly formerPeers?: readonly string[];
  /** The present content of the `SignerList`. */
  readonly signers?: () => Signers;
}

/** Whether `signText` returns a signature. */
export function canSign({ tls, secretFile }: Pick<MeshIdentity, 'tls' | 'secretFile'>): boolean {
  return (tls ?? secretFile) !== undefined;
}

/**
 * Signs a text with the key of this agent's certificate. Without TLS, with the shared secret.
 *
 * @returns `undefined` if this agent has neither, which is possible without peers.
 * @throws {AgentError} `FILE_UNREADABLE` or `CONFIG_INVALID`.
 */
export async function signText(
  text: string,
  { self, tls, secretFile }: MeshIdentity,
): Promise<AgentSignature | undefined> {
  if (tls !== undefined) {
    const { cert, key } = await readTlsMaterial(tls, self);
    const privateKey = createPrivateKey(key);
    const value = sign(digestFor(privateKey), Buffer.from(text), privateKey).toString('base64');
    return { method: 'certificate', value, certificates: certificatesIn(cert.toString()).join('') };
  }
  if (secretFile === undefined) return undefined;
  return { method: 'secret', value: hmac(await readSecret(secretFile), text).toString('base64') };
}

/** Ed25519 and Ed448 have a digest of their own. */
export function digestFor({ asymmetricKeyType }: KeyObject): 'sha256' | null {
  return asymmetricKeyType?.startsWith('ed') === true ? null : 'sha256';
}

export function hmac(secret: Buffer, text: string): Buffer {
  return createHmac('sha256', secret).update(text).digest();
}
