import * as z from 'zod';
import { revision } from '../fields/identifiers.ts';

/** Parameters of `host.changes`: counts the keys that changed after this revision. Read-only. */
export const changesRequest = z.object({ afterRevision: revision });

const keyGroup = z.object({
  /** The common beginning of these keys, up to a slash, as readable text. Empty for keys without a slash. */
  prefix: z.string().max(2048),
  keys: z.int().positive(),
  /** One of the keys. */
  example: z.string().max(2048),
});
export type KeyGroup = z.infer<typeof keyGroup>;

const changedKeys = z.object({
  /** Number of different keys that were written or deleted. */
  keys: z.int().nonnegative(),
  /** True if more keys can have changed, for example because etcd compacted the deletions. */
  isAtLeast: z.boolean(),
  /** The groups with the most keys. */
  groups: z.array(keyGroup).max(16),
});
export type ChangedKeys = z.infer<typeof changedKeys>;

/** The keys that an operation loses, or the reason why they are unknown. Result of `host.changes`. */
export const lostKeys = z.union([changedKeys, z.object({ unknown: z.string().max(8192) })]);
export type LostKeys = z.infer<typeof lostKeys>;
