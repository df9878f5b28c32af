import * as z from 'zod';
import { asWritten, keepAsWritten } from '../earlier-releases/as-written.ts';
import { canonicalJson } from '../fields/canonical-json.ts';
import { agentName, isoTime, sha256Hex, sizeBytes } from '../fields/identifiers.ts';
import { parseManifestAs, snapshotManifest, type ParsedManifest } from '../snapshot/snapshot-manifest.ts';

const compression = z.enum(['zstd', 'gzip']);
export type Compression = z.infer<typeof compression>;

/**
 * What was done with a snapshot before it left the host, in this order. `age -d` and then `zstd -d`
 * or `gzip -d` return the snapshot.
 */
export const copyEncoding = z.union([z.tuple([compression]), z.tuple([compression, z.literal('age')])]);
export type CopyEncoding = z.infer<typeof copyEncoding>;

const base64 = z
  .string()
  .regex(/^[A-Za-z0-9+/]+={0,2}$/, 'must be Base64')
  .max(2048);
const MAX_CERTIFICATES_CHARS = 64 << 10;

export const agentSignature = z.discriminatedUnion('method', [
  z.object({
    method: z.literal('certificate'),
    value: base64,
    /** The certificate of the agent, then those that lead to the CA. PEM. */
    certificates: z.string().max(MAX_CERTIFICATES_CHARS),
  }),
  /** HMAC-SHA-256 with the secret that all agents share. */
  z.object({ method: z.literal('secret'), value: base64 }),
]);
/** The signature of an agent over a text. */
export type AgentSignature = z.infer<typeof agentSignature>;

/**
 * The manifest of an off-site copy: the manifest of the snapshot, and facts about the
 * stored file.
 */
export const copyManifest = snapshotManifest.extend({
  stored: z.object({
    /** Of the stored file. `sizeBytes` and `sha256` of the manifest are those of the snapshot. */
    sizeBytes,
    sha256: sha256Hex,
    encoding: copyEncoding,
    /** The agent that stored the copy and signed this manifest. */
    by: agentName,
    /** The time of the signature. */
    at: isoTime,
  }),
  /** In the same file, because another host could store the same snapshot between two files. See `textToSign`. */
  signature: agentSignature.exactOptional(),
});
export type CopyManifest = z.infer<typeof copyManifest>;

/** `booted.json` beside a manifest. It is signed, because the newest booted copy lets older ones expire. */
export const bootedMark = keepAsWritten(
  z.object({
    format: z.literal(1),
    /** Of the snapshot that a test restore booted. */
    bootedSha256: sha256Hex,
    by: agentName,
    at: isoTime,
    /** See `textToSign`. */
    signature: agentSignature,
  }),
);

const signedManifest = keepAsWritten(copyManifest);

export function parseCopyManifest(text: string): ParsedManifest<CopyManifest> {
  return parseManifestAs(signedManifest, text);
}

/** Formats a manifest as readable JSON. Throws if the manifest is invalid. */
export function formatCopyManifest(manifest: CopyManifest): string {
  return `${JSON.stringify(copyManifest.parse(manifest), undefined, 2)}\n`;
}

/**
 * Returns the text that the `signature` of a document covers: all other fields, also unknown ones, as canonical JSON. `jq -cjS
 * 'del(.signature)'` prints the same.
 */
export function textToSign(document: Readonly<Record<string, unknown>>): string {
  const { signature: _, ...signed } = asWritten(document);
  return canonicalJson(signed);
}
