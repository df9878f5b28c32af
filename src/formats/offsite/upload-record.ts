import * as z from 'zod';
import { keepAsWritten } from '../earlier-releases/as-written.ts';
import { agentName, isoTime, sha256Hex, sizeBytes } from '../fields/identifiers.ts';
import { MAX_INCLUDED_DOCUMENT_BYTES } from '../snapshot/included-files.ts';
import { parseManifestAs, snapshotManifest, type ParsedManifest } from '../snapshot/snapshot-manifest.ts';
import { agentSignature, copyEncoding } from './copy-manifest.ts';

/** The included files of a copy: their document, compressed and encrypted like the snapshot. */
const storedFiles = z.object({
  content: z.object({ sizeBytes: sizeBytes.max(MAX_INCLUDED_DOCUMENT_BYTES), sha256: sha256Hex }),
  stored: z.object({ sizeBytes, sha256: sha256Hex, encoding: copyEncoding }),
  count: z.int().min(0),
  /** Changes only if a file changes. The document also has the snapshot and the time. */
  fingerprint: sha256Hex,
});
export type StoredFiles = z.infer<typeof storedFiles>;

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
  files: storedFiles.exactOptional(),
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
