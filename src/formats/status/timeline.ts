import * as z from 'zod';
import { isoTime } from '../fields/identifiers.ts';

const count = z.int().nonnegative();

/** The snapshots of one host in an hour or a day (UTC). */
const activityPeriod = z.object({
  from: isoTime,
  hours: z.literal([1, 24]),
  snapshots: count,
  /** Number of snapshots that failed. */
  failed: count,
});
export type ActivityPeriod = z.infer<typeof activityPeriod>;

/** The last 48 hours, and the last 8 weeks by day. Periods without events are missing. */
export const activity = z.array(activityPeriod).max(128);

/** `<stateDir>/activity.json` */
export const activityRecord = z.object({ version: z.literal(1), periods: activity });

/** The same for all hosts together, with the restores of the cluster. */
const timelinePeriod = activityPeriod.extend({ restores: count });
export type TimelinePeriod = z.infer<typeof timelinePeriod>;

export const timeline = z.array(timelinePeriod).max(256);
