import { createHash, timingSafeEqual, verify, type X509Certificate } from 'node:crypto';
import { AgentError, messageOf } from '../base/errors/agent-error.ts';
import { readPemFile } from '../base/files/input-file.ts';
import type { AgentSignature } from '../formats/offsite/copy-manifest.ts';
import { fingerprintOf } from '../host/identity/known-agents.ts';
import type { Signer } from '../host/identity/signers.ts';
import { digestFor, hmac, type MeshIdentity } from './agent-signature.ts';
import { certificatesIn, leadsTo } from './certificate-chain.ts';
import { keysOf, readSecret } from './link/shared-secret.ts';
import { hasDnsName } from './peer-certificate.ts';

/** What a signature must prove. */
export interface SignedText {
  readonly text: string;
  /** The agent that signed, according to the text. */
  readonly by: string;
  readonly atMs: number;
}

/** What this host has read to check signatures. */
interface Material {
  readonly self: string;
  readonly secret?: Buffer;
  readonly tls?: {
    readonly cas: readonly X509Certificate[];
    readonly isPinned: boolean;
    readonly ownSha256: string;
  };
}

/** The certificates of a signature. Many signatures have the same ones. */
interface Chain {
  readonly leaf: X509Certificate;
  readonly intermediates: readonly X509Certificate[];
  readonly sha256: string;
  /** The CAs that it leads to, by the intermediate certificates that are valid. */
  readonly roots: Map<string, X509Certificate[]>;
}

/** Each permutation of the intermediate certificates can be tried. */
const MAX_CERTIFICATES = 5;
/** Whoever can write to the store can use another certificate for each file. */
const MAX_CHAINS = 256;

/**
 * Reads the certificates or the secret once, for any number of signatures.
 *
 * @throws {AgentError} `FILE_UNREADABLE` or `CONFIG_INVALID` if this host cannot check signatures.
 */
export async function readSignatureCheck(identity: MeshIdentity): Promise<SignatureCheck> {
  const { self, peers, tls, secretFile, formerPeers = [], signers } = identity;
  const names = [self, ...peers.map(({ name }) => name), ...formerPeers, ...(signers?.().names ?? [])];
  if (tls === undefined) {
    const secret = secretFile === undefined ? {} : { secret: await readSecret(secretFile) };
    return new SignatureCheck({ self, ...secret }, names);
  }
  const cas = await readCertificates(tls.caFile);
  const [own] = await readCertificates(tls.certFile);
  const isPinned = tls.isPinned === true;
  return new SignatureCheck({ self, tls: { cas, isPinned, ownSha256: fingerprintOf(own) } }, names);
}

/**
 * Checks signatures of the agents of this cluster, also of those that are down, lost or gone.
 *
 * Only with a CA does the name of the signer matter, because the CA can also sign for others. The list of pinned
 * certificates has only agents of this cluster, and whoever has the shared secret can sign under any name.
 */
export class SignatureCheck {
  readonly #material: Material;
  readonly #names: ReadonlySet<string>;
  /** A text says why the certificates cannot be used. */
  readonly #chains = new Map<string, Chain | string>();

  constructor(material: Material, names: readonly string[]) {
    this.#material = material;
    this.#names = new Set(names);
  }

  /** Changes whenever `findProblem` can give another result. */
  get fingerprint(): string {
    const { secret, tls } = this.#material;
    const facts = [
      secret === undefined ? '' : hmac(secret, 'fingerprint').toString('hex'),
      tls?.cas.map((ca) => fingerprintOf(ca)),
      tls?.isPinned === false ? [...this.#names].sort() : 'any name',
    ];
    return createHash('sha256').update(JSON.stringify(facts)).digest('hex');
  }

  /** Returns a check that also accepts these agents. */
  withNames(names: readonly string[]): SignatureCheck {
    return new SignatureCheck(this.#material, [...this.#names, ...names]);
  }

  /** Returns a check that also accepts these pinned certificates, in PEM. */
  withCertificates(certificates: readonly string[]): SignatureCheck {
    const { tls } = this.#material;
    if (tls?.isPinned !== true) return this;
    const cas = [...tls.cas, ...certificates.flatMap(certificatesIn)];
    return new SignatureCheck({ ...this.#material, tls: { ...tls, cas } }, [...this.#names]);
  }

  /** Returns what is wrong with a signature. Its certificate must have been valid at the time of the signature. */
  findProblem(signed: SignedText, signature: AgentSignature): string | undefined {
    const { secret, tls } = this.#material;
    if (tls === undefined) return secretProblem(signed, signature, secret);
    if (signature.method !== 'certificate') return 'it was made without a certificate';
    const chain = this.#chainOf(signature.certificates);
    if (typeof chain === 'string') return chain;
    const problem = chainProblem(signed, chain, tls);
    if (problem !== undefined) return problem;
    const { publicKey } = chain.leaf;
    const value = Buffer.from(signature.value, 'base64');
    if (!verify(digestFor(publicKey), Buffer.from(signed.text), publicKey, value))
      return 'it does not fit the text';
    // Last, because the advice only helps if all else is right.
    if (tls.isPinned || this.#names.has(signed.by)) return undefined;
    return `${signed.by} is neither this host nor one of its peers. If it was a host of this cluster, add it to \`mesh.formerPeers\`, and reload the agent`;
  }

  /** Returns who made a signature, if it is valid. */
  signerOf(name: string, signature: AgentSignature | undefined): Signer {
    const chain = signature?.method === 'certificate' ? this.#chainOf(signature.certificates) : undefined;
    return typeof chain === 'object' ? { name, certificateSha256: chain.sha256 } : { name };
  }

  /** Whether the signer is this host with its present key. */
  isSelf({ name, certificateSha256 }: Signer): boolean {
    const { self, tls } = this.#material;
    return name === self && certificateSha256 === tls?.ownSha256;
  }

  #chainOf(text: string): Chain | string {
    const known = this.#chains.get(text);
    if (known !== undefined) return known;
    if (this.#chains.size >= MAX_CHAINS) this.#chains.clear();
    const chain = parseChain(text);
    this.#chains.set(text, chain);
    return chain;
  }
}

function secretProblem(
  { text }: SignedText,
  { method, value }: AgentSignature,
  secret: Buffer | undefined,
): string | undefined {
  if (secret === undefined) return 'this host has neither `mesh.tls` nor `mesh.secretFile` to check it';
  if (method !== 'secret') return 'it was made with a certificate, and this host has no `mesh.tls`';
  const found = Buffer.from(value, 'base64');
  const isValid = keysOf(secret)
    .map((key) => hmac(key, text))
    .some((expected) => found.length === expected.length && timingSafeEqual(found, expected));
  return isValid ? undefined : 'it does not fit the text, or was made with another secret';
}

function parseChain(text: string): Chain | string {
  try {
    const [leaf, ...others] = certificatesIn(text);
    if (others.length >= MAX_CERTIFICATES) return 'it has too many certificates';
    const intermediates = others.filter(({ ca }) => ca);
    return { leaf, intermediates, sha256: fingerprintOf(leaf), roots: new Map() };
  } catch (error) {
    return `its certificate cannot be read: ${messageOf(error)}`;
  }
}

function chainProblem(
  { by, atMs }: SignedText,
  { leaf, intermediates, roots }: Chain,
  { cas, isPinned }: NonNullable<Material['tls']>,
): string | undefined {
  if (!hasDnsName(leaf, by)) return `its certificate does not contain the name ${by}`;
  const time = new Date(atMs).toISOString();
  if (!isValidAt(leaf, atMs)) return `its certificate was not valid at ${time}`;
  const valid = intermediates.filter((certificate) => isValidAt(certificate, atMs));
  const key = valid.map((certificate) => intermediates.indexOf(certificate)).join();
  const found =
    roots.get(key) ?? cas.filter((ca) => (isPinned ? ca.raw.equals(leaf.raw) : leadsTo(leaf, valid, ca)));
  roots.set(key, found);
  if (found.some((ca) => isValidAt(ca, atMs))) return undefined;
  return isPinned
    ? `its certificate is not one that this host knows for ${by}`
    : `its certificate is not from a CA in \`mesh.tls.caFile\` that was valid at ${time}`;
}

async function readCertificates(path: string): Promise<[X509Certificate, ...X509Certificate[]]> {
  try {
    return certificatesIn(String(await readPemFile(path)));
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

function isValidAt({ validFrom, validTo }: X509Certificate, atMs: number): boolean {
  return Date.parse(validFrom) <= atMs && atMs <= Date.parse(validTo);
}
