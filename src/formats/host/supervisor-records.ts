import { firstVersion } from '../fields/identifiers.ts';

import * as z from 'zod';

const fence = z.object({ by: z.string(), since: z.string(), stopped: z.boolean().exactOptional() });

/** `<stateDir>/hold`: the hold of an operation, a fence, or both. */
export const holdRecord = z
  .object({
    version: firstVersion,
    operation: z.string().exactOptional(),
    since: z.string().exactOptional(),
    fence: fence.exactOptional(),
  })
  .refine((hold) => hold.operation !== undefined || hold.fence !== undefined, 'no operation and no fence');
export type HoldRecord = z.infer<typeof holdRecord>;

/** `<stateDir>/etcd-process.json`: the etcd that an agent started. */
export const processRecord = z.object({
  version: firstVersion,
  pid: z.int(),
  startTicks: z.int(),
  bootId: z.string(),
  command: z.array(z.string()).exactOptional(),
});

/** Stands in the place of an operation, for a host that lost its data. */
export const LOST_DATA = 'lost-data';
