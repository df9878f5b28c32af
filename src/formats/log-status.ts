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
  /** A host whose uploads work stays below this. Missing if it uploads nothing, and for a cluster. */
  limitSeconds: z.int().nonnegative().optional(),
});
export type AtRisk = z.infer<typeof atRisk>;

/** The times to which a restore can go back, the oldest first. */
export const coveredList = z.array(z.object({ from: isoTime, to: isoTime })).max(MAX_COVERED_TIMES);
export type CoveredList = z.infer<typeof coveredList>;

/** The log on one host with `snapshots.log`. */
export const logStatus = z.object({
  /** From the pieces and snapshots of this host. Both are missing if these cannot be read. */
  covered: coveredList.optional(),
  sizeBytes: sizeBytes.optional(),
  /** Why the agent gets no new entries, although its member has quorum. */
  notFollowed: text.optional(),
  /** Where no snapshot fits the newest pieces. */
  lacksBase: z.enum(['host', 'store']).optional(),
  /** The agent that uploads the log. */
  uploader: agentName.optional(),
  /** Why the last upload of this host failed. */
  uploadProblem: text.optional(),
  /** The log has passwords, and the store gets no encrypted files. */
  staysOnHosts: z.boolean().optional(),
  /** Set if the last proof failed. Has no message, because one can contain keys. */
  failedProof: z.object({ at: isoTime, code: z.string().max(64) }).optional(),
});
export type LogStatus = z.infer<typeof logStatus>;
