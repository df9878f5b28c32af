import * as z from 'zod';
import { agentName, failure, revision, sizeBytes, snapshotId } from '../fields/identifiers.ts';
import { includeProblem } from './included-files.ts';
import { logProof } from './log-proof.ts';
import { snapshotManifest } from './snapshot-manifest.ts';

// The results of `lifeboat snapshot …` on the control socket.

export const saveResult = z.object({
  /** Missing if the snapshot was skipped or is not verified yet. */
  manifest: snapshotManifest.optional(),
  skipped: z.literal('unchanged').optional(),
  /** With `wait: false`: the copy is durable, and its verification follows. */
  copied: z.object({ sizeBytes, method: snapshotManifest.shape.method }).optional(),
  path: z.string().optional(),
  /** The snapshots that retention removed. */
  removed: z.array(snapshotId),
  /** How many files of `snapshots.include` the snapshot has, and which it lacks. */
  included: z.object({ count: z.int(), problems: z.array(includeProblem) }).optional(),
  postSnapshot: z.object({ ok: z.boolean(), failure: failure.optional() }).optional(),
});
export type SaveResult = z.infer<typeof saveResult>;

export const verifyResult = z.object({
  verified: z.array(
    z.object({
      id: snapshotId,
      ok: z.boolean(),
      grade: z.string(),
      failure: failure.optional(),
      /** The properties of the snapshot. Missing if the verification failed. */
      ...snapshotManifest
        .pick({
          sha256: true,
          sizeBytes: true,
          revision: true,
          compactRevision: true,
          keyCount: true,
          hashKv: true,
        })
        .partial().shape,
      /** The first findings. `findingCount` is the total number. */
      findings: z.array(z.string()).optional(),
      findingCount: z.int().optional(),
    }),
  ),
});

export const snapshotList = z.object({
  directory: z.string(),
  snapshots: z.array(snapshotManifest.extend({ path: z.string() })),
  /** Snapshots with an unreadable manifest, or with a missing or truncated file. They cannot be restored. */
  damaged: z.array(z.object({ id: z.string(), message: z.string() })),
  /** Those that only a newer release can read. */
  needUpgrade: z.array(z.object({ id: z.string(), message: z.string() })).optional(),
  /** Snapshots on other hosts with newer data than the newest verified one here, and where they are. */
  elsewhere: z.array(snapshotManifest.extend({ holders: z.array(agentName) })).optional(),
  /** Hosts that did not respond, so their snapshots are unknown. */
  silent: z.array(agentName).optional(),
});

export const pruneResult = z.object({
  /** All snapshots of the host, newest data first. */
  snapshots: z.array(
    snapshotManifest
      .pick({
        id: true,
        takenAt: true,
        kind: true,
        method: true,
        grade: true,
        revision: true,
        sizeBytes: true,
      })
      .extend({
        fate: z.enum(['kept', 'removable', 'removed']),
        /** The rules that keep it, for example `last` or `newest verified`. */
        reasons: z.array(z.string()),
      }),
  ),
});

export const testRestoreResult = z.object({
  /** The manifest with the new grade. */
  manifest: snapshotManifest,
  etcdVersion: z.string(),
  /** The data that the temporary etcd served. */
  served: z.object({ revision, keyCount: z.int().nonnegative(), hash: z.int().nonnegative() }),
  /** Problems that would stop a restore from this snapshot, although the snapshot is intact. */
  warnings: z.array(z.string()).exactOptional(),
  /**
   * `file`: read from the database file after the stop of etcd, because authentication is enabled.
   */
  readFrom: z.enum(['etcd', 'file']),
  /** Missing if this host does not follow the log. A failed proof does not fail the snapshot. */
  logProof: logProof.exactOptional(),
  durationMs: z.number().nonnegative(),
});
export type TestRestoreResult = z.infer<typeof testRestoreResult>;
