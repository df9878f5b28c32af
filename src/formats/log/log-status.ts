import * as z from 'zod';
import { agentName, isoTime, sizeBytes } from '../fields/identifiers.ts';

const text = z.string().max(8192);

/** A list of covered times has at most this many, the newest ones. */
export const MAX_COVERED_TIMES = 64;

/** What would be lost if all disks failed now. */
export const atRisk = z.object({
  /** `everything`: there is no store, or no host knows a copy in it. */
  what: z.enum(['nothing', 'writes', 'everything', 'unknown']),
  /** The oldest acknowledged write that the store cannot give back is at most this old. Only for `nothing` and `writes`. */
  seconds: z.int().nonnegative().optional(),
  /** The limit of `seconds` while uploads work. Missing without uploads, and for a cluster. */
  limitSeconds: z.int().nonnegative().optional(),
  /** A list of the store has shown that stored data is gone. Other hosts may not know it yet. */
  hasHole: z.boolean().optional(),
});
export type AtRisk = z.infer<typeof atRisk>;

/** The times to which a restore can go back, the oldest first. */
export const coveredList = z.array(z.object({ from: isoTime, to: isoTime })).max(MAX_COVERED_TIMES);
export type CoveredList = z.infer<typeof coveredList>;

/** The last time that a limit removed pieces from within the window. */
export const windowCut = z.object({
  version: z.literal(1),
  by: z.enum(['size', 'space']),
  /** The end of the removed pieces. */
  until: isoTime,
  /** `snapshots.log.maxSizeMiB` at that time. */
  limitBytes: sizeBytes,
  /** The size that holds the window at the rate of writes of that time. */
  neededBytes: sizeBytes,
});
export type WindowCut = z.infer<typeof windowCut>;

/** What the last check of the stored backups found on one host. */
export const backupFindings = z.object({
  checkedAt: isoTime.optional(),
  /** Why the check could not look. */
  unchecked: text.optional(),
  /** The newest off-site copy is gone or damaged. */
  lostCopy: text.optional(),
  /** The hole in the log after the newest off-site copy. */
  holeInStore: text.optional(),
  /** The same after the newest snapshot on this host. */
  holeOnHost: text.optional(),
  /** Why this host cannot replay the log. */
  noReplay: text.optional(),
  /** How many pieces in the store were checked only by their names. */
  unreadPieces: z.int().nonnegative().optional(),
});
export type BackupFindings = z.infer<typeof backupFindings>;

/** Whether a recovery would work now, and lose no more than the schedules explain. */
export const recoveryVerdict = z.object({
  passed: z.boolean(),
  /** Present unless it passed. */
  why: text.optional(),
  checkedAt: isoTime.optional(),
});
export type RecoveryVerdict = z.infer<typeof recoveryVerdict>;

/** The log on one host with `snapshots.log`. */
export const logStatus = z.object({
  /** The times that this host can restore from its own files. Missing while they are unknown. */
  covered: coveredList.optional(),
  sizeBytes: sizeBytes.optional(),
  /** Why the agent gets no new entries, although its member has quorum. */
  notFollowed: text.optional(),
  /** No snapshot on this host fits the newest pieces. */
  lacksBase: z.boolean().optional(),
  /** No copy fits the newest pieces in the store. */
  storeLacksBase: z.boolean().optional(),
  /** The agent that uploads the log. */
  uploader: agentName.optional(),
  /** Why the last upload of this host failed. */
  uploadProblem: text.optional(),
  /** The store gets no pieces: they would show passwords, or the host cannot sign them. */
  staysOnHosts: z.boolean().optional(),
  /** The host has no key and no secret with which to sign pieces. */
  cannotSign: z.boolean().optional(),
  /** Set while the log is shorter than `windowHours` because of a limit. */
  cut: windowCut.optional(),
  /** Set if the last proof failed. */
  failedProof: z.object({ at: isoTime, message: text }).optional(),
});
export type LogStatus = z.infer<typeof logStatus>;
