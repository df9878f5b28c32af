import * as z from 'zod';
import { requestLink } from '../cluster/history.ts';
import { keepAsWritten } from '../earlier-releases/as-written.ts';
import { agentName, etcdId, isoTime, sha256Hex, sizeBytes } from '../fields/identifiers.ts';
import { agentSignature } from './copy-manifest.ts';

const index = z.int().nonnegative();

/** The first line of a piece in the store. The piece follows it, as a file of age or as it is. */
export const pieceSeal = keepAsWritten(
  z.object({
    format: z.literal(1),
    /** The name of the object. The signature thus covers all that the name claims. */
    piece: z.string().max(512),
    /** The size and the SHA-256 of the bytes after the first line. */
    sizeBytes,
    sha256: sha256Hex,
    /** The size of the header of age. Missing if the piece is not encrypted. */
    ageHeaderBytes: sizeBytes.optional(),
    /** The store had all entries from this one up to the piece. */
    sinceIndex: index,
    /** The link of the last entry. With it, a host without the secret key can compare its log. */
    link: requestLink.optional(),
    by: agentName,
    at: isoTime,
    /** The uploader's signature of the other fields. See `textToSign`. */
    signature: agentSignature,
  }),
);
export type PieceSeal = z.infer<typeof pieceSeal>;

export const MAX_STORED_RANGES = 16;

/** What a host knows about the log of one chain in the store. */
export const storedFacts = z.object({
  /** Entries without a gap, the oldest first. Earlier ones can be missing here. */
  ranges: z.array(z.object({ firstIndex: index, lastIndex: index })).max(MAX_STORED_RANGES),
  /** The time of the last stored mark, in milliseconds since 1970 by the uploader's clock. */
  lastMs: z.int().nonnegative().optional(),
  /** The agent that uploaded the last piece. */
  by: agentName.optional(),
  /** The last entry in the newest copy from which a replay can begin. */
  baseIndex: index.optional(),
});
export type StoredFacts = z.infer<typeof storedFacts>;

/** What a host tells its peers about the log in the store. Empty if it uploads no log. */
export const storedLogExchange = z.object({
  stored: storedFacts
    .extend({ location: z.string().max(4096), clusterId: etcdId, origin: sha256Hex.optional() })
    .optional(),
});
export type StoredLogExchange = z.infer<typeof storedLogExchange>;
