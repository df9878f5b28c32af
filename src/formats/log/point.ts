import * as z from 'zod';
import { historyId } from '../cluster/history.ts';
import { agentName, isoTime, revision, snapshotId } from '../fields/identifiers.ts';
import { replayCheck, snapshotManifest } from '../snapshot/snapshot-manifest.ts';

/** `--at` or `--revision`. The command turns a time into UTC, because the agent can have another time zone. */
export const wantedPoint = z.discriminatedUnion('by', [
  z.strictObject({
    by: z.literal('now'),
    history: historyId.optional(),
    /** `--skip-unreadable` */
    skipsUnreadable: z.literal(true).optional(),
  }),
  z.strictObject({ by: z.literal('time'), atMs: z.int().nonnegative() }),
  /** With `snapshot`, the revision is taken only from that snapshot. */
  z.strictObject({
    by: z.literal('revision'),
    revision: z.int().positive(),
    snapshot: snapshotId.optional(),
    history: historyId.optional(),
  }),
]);
export type WantedPoint = z.infer<typeof wantedPoint>;

/** Says which point a snapshot has, and how the agent got there. */
export const reachedPoint = z.object({
  by: z.enum(['now', 'time', 'revision']),
  /** The operator named no source. */
  isDefault: z.literal(true).optional(),
  /** The time of the point. Missing if no mark of the log tells it. */
  at: isoTime.optional(),
  revision,
  /** The source of the point, for example `snapshot ID and the log up to entry 120`. */
  madeFrom: z.string(),
  history: historyId.optional(),
  /** The agent from whose member's database the point is. Its host proves the values after a restore. */
  member: agentName.optional(),
  /** How the point was checked. `clock` names the agent whose marks gave the time. */
  check: replayCheck.extend({ clock: agentName.optional(), summary: z.string() }).optional(),
  /** The writes too near the time to be placed. The point lacks them, and `revision` has them. */
  unplaced: z.object({ writes: z.int().positive(), revision: revision.optional() }).optional(),
  warnings: z.array(z.string()),
});
export type ReachedPoint = z.infer<typeof reachedPoint>;

/** The control method that stores a point in time as a snapshot on this host. */
export const POINT_METHOD = {
  /** `identities`: secret keys of age, for the off-site store. The agent only keeps them in memory. */
  params: z.strictObject({
    point: wantedPoint,
    identities: z.array(z.string().max(256)).max(100),
    /** The command reads only keys, so the agent may cut a later snapshot back to a revision. */
    keysOnly: z.literal(true).optional(),
  }),
  result: z.object({
    manifest: snapshotManifest,
    path: z.string(),
    /** The snapshot is from another cluster than that of this host. */
    isForeign: z.literal(true).optional(),
    point: reachedPoint,
  }),
} as const;

/** A snapshot, and the hosts that have it. None if only the store has it. */
export const heldSnapshot = z.object({ base: snapshotManifest, holders: z.array(agentName).max(64) });
export type HeldSnapshot = z.infer<typeof heldSnapshot>;

/** The last entry that is known to be committed. The log of a member must not have another one. */
const joint = z.object({ index: z.int().positive(), digest: z.string().max(64) });
export type Joint = z.infer<typeof joint>;

/** Parameters of `log.replay`, which stores the end of the member's own log as a snapshot on its host. */
export const memberEndRequest = heldSnapshot.extend({ joint: joint.optional() });
export type MemberEndRequest = z.infer<typeof memberEndRequest>;

/** Parameters of `member.point`. The proof begins with one of `bases`, of which the last is the newest. */
export const survivorRequest = z.object({
  bases: z.array(heldSnapshot).min(1).max(2),
  joint: joint.optional(),
});
export type SurvivorRequest = z.infer<typeof survivorRequest>;
