import { bootedMark, textToSign, type CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import { parseManifestAs } from '../../formats/snapshot-manifest.ts';
import { signText } from '../../mesh/agent-signature.ts';
import { BOOTED_NAME, nameIn } from './copy-names.ts';
import type { CopyTrust } from './copy-trust.ts';
import type { StoreContext } from './offsite-context.ts';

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

/** Returns the manifest with the grade `booted` if the text is a mark for it from a host of this cluster. */
export async function withBootedMark(
  manifest: CopyManifest,
  { text, storedAtMs }: { readonly text: string | undefined; readonly storedAtMs: number },
  trust: CopyTrust,
): Promise<CopyManifest> {
  const parsed = text === undefined ? undefined : parseManifestAs(bootedMark, text);
  if (parsed?.ok !== true || parsed.manifest.bootedSha256 !== manifest.sha256) return manifest;
  const { by, at } = parsed.manifest;
  const problem =
    (await trust.findSignatureProblem({ document: parsed.manifest, by, at })) ??
    trust.findDistrust(by, storedAtMs);
  return problem === undefined ? { ...manifest, grade: 'booted' } : manifest;
}
