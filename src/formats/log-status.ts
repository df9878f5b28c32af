import * as z from 'zod';
import { agentName, isoTime, sizeBytes } from './identifiers.ts';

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
});
export type AtRisk = z.infer<typeof atRisk>;

/** The times to which a restore can go back, the oldest first. */
export const coveredList = z.array(z.object({ from: isoTime, to: isoTime })).max(MAX_COVERED_TIMES);
export type CoveredList = z.infer<typeof coveredList>;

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
  /** Set if the last proof failed. */
  failedProof: z.object({ at: isoTime, message: text }).optional(),
});
export type LogStatus = z.infer<typeof logStatus>;
