import * as z from 'zod';
import { keepAsWritten } from '../as-written.ts';
import { agentName, isoTime, sha256Hex } from '../identifiers.ts';
import { parseManifestAs, snapshotManifest, type ParsedManifest } from '../snapshot-manifest.ts';
import { agentSignature } from './copy-manifest.ts';

/**
 * `HASH.json` beside a stored file: for which keys it was encrypted, and which cluster stored it. It is
 * a file of its own, because hosts with 0.1.0 refuse a manifest with unknown fields.
 */
const uploadRecord = z.object({
  format: z.literal(1),
  /** Of the stored file. */
  storedSha256: sha256Hex,
  /** The public keys of age. Empty for a plain copy. */
  recipients: z.array(z.string().max(4096)),
  /** The cluster of the host at the time of the upload. The snapshot can be from another one. */
  clusterId: snapshotManifest.shape.clusterId,
  by: agentName,
  at: isoTime,
  /** See `textToSign`. */
  signature: agentSignature.exactOptional(),
});
export type UploadRecord = z.infer<typeof uploadRecord>;

const signedRecord = keepAsWritten(uploadRecord);

export function parseUploadRecord(text: string): ParsedManifest<UploadRecord> {
  return parseManifestAs(signedRecord, text);
}
