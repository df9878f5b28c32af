import * as z from 'zod';
import { isoTime, snapshotId } from '../fields/identifiers.ts';
import { snapshotManifest } from '../snapshot/snapshot-manifest.ts';
import { pruneResult } from '../snapshot/snapshot-results.ts';
import { copyManifest } from './copy-manifest.ts';

/** A snapshot ID, `latest`, or text that the agent rejects. */
const id = z.string().max(256);

const requestedBy = z.string().max(256);

/** Used instead of those of the agent, which only keeps them in memory. */
const credentials = z
  .strictObject({
    accessKeyId: z.string().max(1024),
    secretAccessKey: z.string().max(1024),
    sessionToken: z.string().max(16_384).exactOptional(),
  })
  .optional();

/** The methods of the control socket for off-site copies. */
export const OFFSITE_METHODS = {
  'snapshot.list-offsite': {
    params: z.strictObject({}),
    result: z.object({
      /** The best copy for a restore comes first. */
      copies: z.array(
        copyManifest.omit({ signature: true }).extend({
          /** Why nothing proves that a host of this cluster made the copy. Restores never use it then. */
          signatureProblem: z.string().optional(),
          /** When a host marked it, because no rule keeps it. */
          expiredAt: isoTime.optional(),
          /** Why an operator pinned the copy after it was stored. */
          pinReason: z.string().optional(),
          /** The public keys that open it. Empty for a plain copy. Missing if the copy does not record them. */
          recipients: z.array(z.string()).optional(),
          /** The number of its included files. */
          fileCount: z.number().optional(),
          /** Why the included files cannot be used. */
          filesProblem: z.string().optional(),
          /** It is dated over an hour after the present time of the store, so it is never `latest`. */
          isFutureDated: z.literal(true).optional(),
        }),
      ),
      /** The keys in `encryptTo` on this host. */
      configuredRecipients: z.array(z.string()).optional(),
      damaged: z.array(z.object({ id: z.string(), message: z.string() })),
      /** Those that only a newer release can read. */
      needUpgrade: z.array(z.object({ id: z.string(), message: z.string() })).optional(),
    }),
  },
  'snapshot.push': {
    params: z.strictObject({ id, fullSpeed: z.boolean().exactOptional() }),
    /** `isNew`: false if the store already had a copy. The ID of the copy can have another ending. */
    result: z.object({ manifest: copyManifest, isNew: z.boolean(), disputed: z.string().exactOptional() }),
  },
  'snapshot.fetch': {
    /** `identities`: secret keys of age. The agent only keeps them in memory. */
    params: z.strictObject({ id, identities: z.array(z.string().max(256)).max(100) }),
    result: z.object({
      manifest: snapshotManifest,
      path: z.string(),
      /** This host has the snapshot, and there was no key with which to check the copy. */
      wasNotRead: z.literal(true).optional(),
      /** The number of its included files. */
      fileCount: z.number().optional(),
      /** Why the included files cannot be used. */
      filesProblem: z.string().optional(),
      /** The snapshot is from another cluster than that of this host. */
      isForeign: z.literal(true).optional(),
      /** For `latest`: a copy of another cluster with a higher revision. */
      higherId: z.string().optional(),
      /** For `latest`: a newer copy that is damaged or not signed. */
      unusableId: z.string().optional(),
      /** For `latest`: another cluster that stored copies at the same time. */
      otherClusterId: z.string().optional(),
      /** The best copy of each other history that `latest` passed over. */
      otherIds: z.array(z.string()).optional(),
    }),
  },
  /** Lets the cluster of this host write to a store with the copies of another one. */
  'snapshot.take-over-store': {
    params: z.strictObject({ dryRun: z.boolean(), requestedBy }),
    result: z.object({
      location: z.string(),
      /** False if this host could write there before. */
      wasReadOnly: z.boolean(),
      /** The copy that was stored last. */
      lastCopy: z.object({ id: snapshotId, by: z.string(), storedAt: isoTime }).optional(),
    }),
  },
  /** Removes the copies that no rule keeps. With `dryRun`, only returns the decisions. */
  'snapshot.prune-offsite': {
    params: z.strictObject({ dryRun: z.boolean(), credentials, requestedBy }),
    result: pruneResult.extend({
      /** The expired pieces of the log. Missing if there are none. */
      pieces: z
        .object({ count: z.number(), sizeBytes: z.number(), fate: z.enum(['removable', 'removed']) })
        .optional(),
      /** What belongs to no copy: the rest of interrupted uploads and removals. */
      leftovers: z
        .array(
          z.object({
            name: z.string(),
            kind: z.enum(['file', 'unfinished-upload']),
            fate: z.enum(['removable', 'removed']),
          }),
        )
        .optional(),
    }),
  },
  /** Pins a copy. Without a reason, removes its pin. */
  'snapshot.pin-offsite': {
    params: z.strictObject({
      id: snapshotId,
      reason: snapshotManifest.shape.pin.unwrap().shape.reason.optional(),
      credentials,
      requestedBy,
    }),
    result: z.object({ id: snapshotId }),
  },
} as const;
