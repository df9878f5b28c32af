import { readFile } from 'node:fs/promises';
import { textToSign, type AgentSignature } from '../../../formats/offsite/copy-manifest.ts';
import { parseStoreMarker } from '../../../formats/offsite/store-marker.ts';
import { endOfTrust, NO_SIGNERS } from '../../../host/identity/signers.ts';
import type { MeshIdentity } from '../../../mesh/agent-signature.ts';
import { readSignatureCheck, type SignatureCheck } from '../../../mesh/signature-check.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';
import { MARKER_NAME } from '../store/copy-names.ts';
import type { StoreContext } from '../store/offsite-context.ts';
import { extendTrust, type AddedTrust } from './extend-trust.ts';
import { keysIn, readEndorsements, type SeenEndorsements } from './read-endorsements.ts';

/** A file of the store that a host signed: a manifest, a mark or a record. */
export interface SignedFile {
  readonly document: Readonly<Record<string, unknown>> & { readonly signature?: AgentSignature };
  /** The host and the time that the document names. */
  readonly by: string;
  readonly at: string;
}

/** Whose files this host trusts. It is valid for one list of the store. */
export interface CopyTrust {
  /** Changes whenever `findSignatureProblem` can give another result for the same file. */
  readonly fingerprint: string;
  /** Returns why nothing proves that a host of this cluster made the file. */
  findSignatureProblem(file: SignedFile): Promise<string | undefined>;
  /**
   * Returns why an operator no longer trusts what a host stored at this time. A host always trusts its own present key:
   * otherwise one message of a peer could end the trust in all copies.
   *
   * @param storedAtMs - By the clock of the store, which no host can set.
   * @param signature - Of the file. Without it, a new host counts as the distrusted one whose name it has.
   */
  findDistrust(by: string, storedAtMs: number, signature?: AgentSignature): string | undefined;
}

const seenEndorsements = new WeakMap<MeshIdentity, SeenEndorsements>();

/**
 * @param marker - The text of the `StoreMarker`. If a trusted host signed it, the hosts in it are trusted, too.
 * @param added - From the endorsements in the store.
 * @throws {AgentError} `FILE_UNREADABLE` or `CONFIG_INVALID` if this host cannot check signatures.
 */
export async function readCopyTrust(
  { identity }: Pick<StoreContext, 'identity'>,
  marker?: string,
  added: AddedTrust = { keys: [], distrusted: [] },
): Promise<CopyTrust> {
  const known = identity.signers?.() ?? NO_SIGNERS;
  const signers = { ...known, distrusted: [...known.distrusted, ...added.distrusted] };
  const own = await readSignatureCheck(identity);
  const check = own
    .withNames(findVouchedHosts(own, identity, marker))
    .withCertificates(added.keys.map(({ certificate }) => certificate));
  return {
    fingerprint: check.fingerprint,
    findSignatureProblem: (file) => Promise.resolve(findProblem(check, file)),
    findDistrust: (by, storedAtMs, signature) => {
      if (signers.distrusted.length === 0) return undefined;
      const signer = check.signerOf(by, signature);
      const after = endOfTrust(signers, signer);
      if (after === undefined || storedAtMs <= Date.parse(after) || check.isSelf(signer)) return undefined;
      return `an operator distrusts what ${by} stored after ${after}, and the store received it at ${new Date(storedAtMs).toISOString()}`;
    },
  };
}

/**
 * Like `readCopyTrust`, with what the store adds: its marker for a mesh with a CA, and its endorsements for agents that
 * know each other by their keys.
 *
 * @throws {AgentError} Also the errors of `StoreSession`.
 */
export async function readTrustInStore(
  context: Pick<StoreContext, 'identity'>,
  session: StoreSession,
): Promise<CopyTrust> {
  const { identity } = context;
  const { tls } = identity;
  if (tls?.isPinned === true)
    return await readCopyTrust(context, undefined, await readAddedTrust(identity, tls.caFile, session));
  const marker = tls === undefined ? undefined : await session.readText(MARKER_NAME);
  return await readCopyTrust(context, marker !== undefined && 'text' in marker ? marker.text : undefined);
}

async function readAddedTrust(
  identity: MeshIdentity,
  agentsFile: string,
  session: StoreSession,
): Promise<AddedTrust> {
  const keys = keysIn(await readFile(agentsFile, 'utf8'));
  const seen = seenEndorsements.get(identity) ?? new Map<string, undefined>();
  seenEndorsements.set(identity, seen);
  const peerKeys = identity.peers.flatMap(({ certificateSha256 }) => certificateSha256 ?? []);
  const own = { keys, signers: identity.signers?.() ?? NO_SIGNERS, peerKeys };
  return extendTrust(own, await readEndorsements(session, keys, seen));
}

function findProblem(check: SignatureCheck, { document, by, at }: SignedFile): string | undefined {
  if (document.signature === undefined) return 'it is not signed';
  const signed = { text: textToSign(document), by, atMs: Date.parse(at) };
  const problem = check.findProblem(signed, document.signature);
  return problem === undefined ? undefined : `wrong signature: ${problem}`;
}

function findVouchedHosts(check: SignatureCheck, identity: MeshIdentity, text: string | undefined): string[] {
  const parsed = text === undefined ? undefined : parseStoreMarker(text);
  if (parsed?.ok !== true) return [];
  const { by, at, hosts } = parsed.manifest;
  // A distrusted host can have replaced the marker at any time.
  const isDistrusted = endOfTrust(identity.signers?.() ?? NO_SIGNERS, { name: by }) !== undefined;
  return isDistrusted || findProblem(check, { document: parsed.manifest, by, at }) !== undefined ? [] : hosts;
}
