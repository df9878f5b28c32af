import {
  bootedMark,
  textToSign,
  type AgentSignature,
  type CopyManifest,
} from '../../../formats/offsite/copy-manifest.ts';
import { parseManifestAs } from '../../../formats/snapshot/snapshot-manifest.ts';
import { signText } from '../../../mesh/agent-signature.ts';
import type { CopyTrust } from '../signatures/copy-trust.ts';
import { BOOTED_NAME, nameIn } from '../store/copy-names.ts';
import type { StoreContext } from '../store/offsite-context.ts';

/**
 * Records that a test restore booted a snapshot after its upload. Its manifest in the store never changes.
 *
 * @throws {AgentError} The errors of `RemoteCalls` and `signText`.
 */
export async function markBooted(
  { store, identity, clock }: StoreContext,
  { id, sha256 }: Pick<CopyManifest, 'id' | 'sha256'>,
  signal: AbortSignal,
): Promise<void> {
  const mark = {
    format: 1,
    bootedSha256: sha256,
    by: identity.self,
    at: new Date(clock.now()).toISOString(),
  };
  const text = `${JSON.stringify({ ...mark, signature: await signText(textToSign(mark), identity) })}\n`;
  await store.publishFiles({ texts: [{ name: nameIn(id, BOOTED_NAME), text }] }, { signal });
}

/** Returns what a mark says, if a host of this cluster signed it. */
export async function readBootedMark(
  text: string,
  trust: CopyTrust,
): Promise<
  { readonly bootedSha256: string; readonly by: string; readonly signature: AgentSignature } | undefined
> {
  const parsed = parseManifestAs(bootedMark, text);
  if (!parsed.ok) return undefined;
  const { bootedSha256, by, at, signature } = parsed.manifest;
  const problem = await trust.findSignatureProblem({ document: parsed.manifest, by, at });
  return problem === undefined ? { bootedSha256, by, signature } : undefined;
}
