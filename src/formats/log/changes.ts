import * as z from 'zod';
import { revision, snapshotId } from '../fields/identifiers.ts';

// `lifeboat changes`. Keys are Latin-1 text, and times are milliseconds since 1970.

/** Longer keys are cut. */
export const MAX_KEY_BYTES = 4096;
export const MAX_PREFIXES = 16;

const timeMs = z.int().nonnegative();
const key = z.string().max(MAX_KEY_BYTES);

/**
 * - `doom`: a put of a Kubernetes object with a deletion timestamp. Its deletion follows later.
 * - `expire`: the end of its lease deleted the key.
 * - `release`: another deletion of a key with a lease.
 */
const keyChange = z.tuple([revision, z.enum(['put', 'doom', 'delete', 'expire', 'release']), key]);
export type KeyChange = z.infer<typeof keyChange>;

/** Revisions that no source has. */
const historyGap = z.object({ firstRevision: revision, lastRevision: revision });
export type HistoryGap = z.infer<typeof historyGap>;

/** The content of one `data` line, in JSON. The keys of one write can be in several records. */
export const changeRecord = z.union([
  /** `--at` with one second less than `atMs` is a state before the changes. Missing if they have no time. */
  z.object({ atMs: timeMs.optional(), changes: z.array(keyChange) }),
  z.object({ gap: historyGap }),
]);
export type ChangeRecord = z.infer<typeof changeRecord>;

const changesQuery = z.strictObject({
  sinceMs: timeMs,
  untilMs: timeMs.optional(),
  prefixes: z.array(key).min(1).max(MAX_PREFIXES),
});
export type ChangesQuery = z.infer<typeof changesQuery>;

const changesResult = z.object({
  /** Whether the configuration of this host has `snapshots.log`. */
  followsLog: z.boolean(),
  /** The revisions from which keys can be restored: with a snapshot of this host, or else with the log. */
  restorable: z.array(
    z.object({ firstRevision: revision, lastRevision: revision, snapshot: snapshotId.optional() }),
  ),
  /** When a restore made the listed cluster, if that was after `sinceMs`. */
  restoredAtMs: timeMs.optional(),
  /** The sources that could not be read, and why. */
  problems: z.array(z.string()),
});
export type ChangesResult = z.infer<typeof changesResult>;

export const CHANGES_METHODS = {
  /** Sends the changed keys in `data` lines, the oldest first: see `changeRecord`. Never sends a value. */
  'changes.list': { params: changesQuery, result: changesResult },
} as const;
