import { textToSign, type AgentSignature } from '../../formats/offsite/copy-manifest.ts';
import { findSignatureProblem } from '../../mesh/agent-signature.ts';
import type { StoreContext } from './offsite-context.ts';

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
   * Returns why an operator no longer trusts what a host stored at this time.
   *
   * @param storedAtMs - By the clock of the store, which no host can set.
   */
  findDistrust(by: string, storedAtMs: number): string | undefined;
}

/** @throws {AgentError} `FILE_UNREADABLE` or `CONFIG_INVALID` if this host cannot check signatures. */
export function readCopyTrust({ identity }: Pick<StoreContext, 'identity'>): Promise<CopyTrust> {
  return Promise.resolve({
    fingerprint: JSON.stringify(identity),
    findSignatureProblem: async ({ document, by, at }) => {
      if (document.signature === undefined) return 'it is not signed';
      const signed = { text: textToSign(document), by, atMs: Date.parse(at) };
      const problem = await findSignatureProblem(signed, document.signature, identity);
      return problem === undefined ? undefined : `wrong signature: ${problem}`;
    },
    findDistrust: () => undefined,
  });
}
