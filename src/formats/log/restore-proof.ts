import * as z from 'zod';
import { isoTime, operationId, snapshotId } from '../fields/identifiers.ts';
import { heldSnapshot } from './point.ts';

const text = z.string().max(8192);
const index = z.int().nonnegative();

/** A status names at most this many keys. */
export const MAX_NAMED_KEYS = 10;

/** Whether a replay of the log gives the data that a restore took from the database of a member. */
export const restoreProof = z.object({
  operation: operationId,
  /** `running`, `passed`, `failed`, or `skipped` if it could not be made. Later releases can add values. */
  outcome: z.string().max(32),
  at: isoTime,
  /** What the proof found. Never contains a key or a value. */
  message: text,
  /** Present while a failed proof needs a repair. */
  repair: z
    .object({
      restoredId: snapshotId,
      replayedId: snapshotId,
      /** The first keys that are still wrong in the cluster, as `keyText` writes them. */
      keys: z.array(z.string().max(512)).max(MAX_NAMED_KEYS),
      hasMoreKeys: z.boolean(),
      /** The differences that `restore-keys` cannot repair. */
      others: z.array(text).max(16),
    })
    .optional(),
});
export type RestoreProof = z.infer<typeof restoreProof>;

/** `proof.json`, beside a point from the database of a member: how to replay the same point. */
export const proofOrder = z.object({
  version: z.literal(1),
  /** Where the replay can begin, the preferred snapshot first. */
  bases: z.array(heldSnapshot).min(1).max(2),
  /** The last entry of the pieces. The file `log-end` has the later ones, whose term is `term`. */
  lastIndex: index,
  term: index,
  /** The result for the last restore of the point. Its list of keys is in the file `wrong-keys`. */
  result: restoreProof.optional(),
});
export type ProofOrder = z.infer<typeof proofOrder>;
