import * as z from 'zod';
import { isoTime, sizeBytes } from '../fields/identifiers.ts';
import { snapshotManifest } from './snapshot-manifest.ts';

/** The snapshots of a host, as `lifeboat status` shows them. */
export const storedSnapshots = z.object({
  directory: z.string(),
  /** Why the directory cannot be used. Facts about its snapshots are then missing. */
  problem: z.string().optional(),
  count: z.int().optional(),
  totalBytes: sizeBytes.optional(),
  /** Number of snapshots by grade. `unreadable`: the manifest or the file cannot be used. */
  grades: z.record(z.string(), z.int()).optional(),
  /** Free space on the file system of the directory. */
  freeBytes: sizeBytes.optional(),
  newestVerified: snapshotManifest.optional(),
  newestBooted: snapshotManifest.optional(),
  /**
   * Times for the age of the newest verified and the newest booted snapshot. Never in the future.
   * Copied and imported files do not count, because the age of their data is unknown.
   */
  newestVerifiedAt: isoTime.optional(),
  newestBootedAt: isoTime.optional(),
  /** Snapshots with a date in the future. `example`: the ID of one of them. */
  futureDated: z.object({ count: z.int(), example: z.string() }).optional(),
  /** Snapshots that cannot be restored. `example`: the ID of one of them, with its problem. */
  damaged: z.object({ count: z.int(), example: z.string() }).optional(),
  /** Snapshots that only a newer release can read. */
  needUpgrade: z.object({ count: z.int(), example: z.string() }).optional(),
});
