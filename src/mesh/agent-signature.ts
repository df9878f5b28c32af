import {
  createHmac,
  createPrivateKey,
  sign,
  timingSafeEqual,
  verify,
  type KeyObject,
  type X509Certificate,
} from 'node:crypto';
import { AgentError, messageOf } from '../base/agent-error.ts';
import { readPemFile } from '../base/files/input-file.ts';
import type { AgentSignature } from '../formats/offsite/copy-manifest.ts';
import { certificatesIn, leadsTo } from './certificate-chain.ts';
import { keysOf, readSecret } from './link/shared-secret.ts';
import type { MeshOptions, MeshTls } from './mesh-options.ts';
import { hasDnsName } from './peer-certificate.ts';
import { readTlsMaterial } from './tls-material.ts';

/** How this agent and its peers authenticate each other. */
export type MeshIdentity = Pick<MeshOptions, 'self' | 'peers' | 'tls' | 'secretFile'>;

/** What a signature must prove. */
export interface SignedText {
  readonly text: string;
  /** The agent that signed, according to the text. */
  readonly by: string;
  readonly atMs: number;
}

/** Each permutation of the intermediate certificates can be tried. */
const MAX_CERTIFICATES = 5;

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

/**
 * Checks a signature of an agent of this cluster, also one that is down or lost. Its certificate must
 * have been valid at the time of the signature.
 *
 * @returns What is wrong, or `undefined` for a valid signature.
 * @throws {AgentError} `FILE_UNREADABLE` or `CONFIG_INVALID` if this host cannot check signatures.
 */
export async function findSignatureProblem(
  signed: SignedText,
  signature: AgentSignature,
  { self, peers, tls, secretFile }: MeshIdentity,
): Promise<string | undefined> {
  if (!isOfCluster(signed.by, { self, peers, tls }))
    return `${signed.by} is neither this host nor one of its peers`;
  if (tls !== undefined) {
    if (signature.method !== 'certificate') return 'it was made without a certificate';
    return certificateProblem(signed, signature, { ...tls, cas: await readCas(tls.caFile) });
  }
  if (secretFile === undefined) return 'this host has neither `mesh.tls` nor `mesh.secretFile` to check it';
  if (signature.method !== 'secret') return 'it was made with a certificate, and this host has no `mesh.tls`';
  const secret = await readSecret(secretFile);
  const found = Buffer.from(signature.value, 'base64');
  const isValid = keysOf(secret)
    .map((key) => hmac(key, signed.text))
    .some((expected) => found.length === expected.length && timingSafeEqual(found, expected));
  return isValid ? undefined : 'it does not fit the text, or was made with another secret';
}

/** The list of pinned certificates also has those of hosts that were lost. */
function isOfCluster(
  agent: string,
  { self, peers, tls }: Pick<MeshIdentity, 'self' | 'peers'> & { readonly tls: MeshTls | undefined },
): boolean {
  return tls?.isPinned === true || self === agent || peers.some(({ name }) => name === agent);
}

function certificateProblem(
  { text, by, atMs }: SignedText,
  { value, certificates }: AgentSignature & { method: 'certificate' },
  { cas, isPinned }: Pick<MeshTls, 'isPinned'> & { readonly cas: readonly X509Certificate[] },
): string | undefined {
  let chain: X509Certificate[];
  try {
    chain = certificatesIn(certificates);
  } catch (error) {
    return `its certificate cannot be read: ${messageOf(error)}`;
  }
  const [leaf, ...others] = chain;
  if (leaf === undefined || chain.length > MAX_CERTIFICATES) return 'it has too many certificates';
  if (!hasDnsName(leaf, by)) return `its certificate does not contain the name ${by}`;
  const time = new Date(atMs).toISOString();
  if (!isValidAt(leaf, atMs)) return `its certificate was not valid at ${time}`;
  if (isPinned === true && !cas.some(({ raw }) => raw.equals(leaf.raw)))
    return `its certificate is not one that this host knows for ${by}`;
  const intermediates = others.filter((certificate) => certificate.ca && isValidAt(certificate, atMs));
  if (!cas.some((ca) => isValidAt(ca, atMs) && leadsTo(leaf, intermediates, ca))) {
    return `its certificate is not from a CA in \`mesh.tls.caFile\` that was valid at ${time}`;
  }
  const isValid = verify(
    digestFor(leaf.publicKey),
    Buffer.from(text),
    leaf.publicKey,
    Buffer.from(value, 'base64'),
  );
  return isValid ? undefined : 'it does not fit the text';
}

async function readCas(path: string): Promise<X509Certificate[]> {
  try {
    return certificatesIn(String(await readPemFile(path)));
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

function isValidAt({ validFrom, validTo }: X509Certificate, atMs: number): boolean {
  return Date.parse(validFrom) <= atMs && atMs <= Date.parse(validTo);
}

/** Ed25519 and Ed448 have a digest of their own. */
function digestFor({ asymmetricKeyType }: KeyObject): 'sha256' | null {
  return asymmetricKeyType?.startsWith('ed') === true ? null : 'sha256';
}

function hmac(secret: Buffer, text: string): Buffer {
  return createHmac('sha256', secret).update(text).digest();
}
