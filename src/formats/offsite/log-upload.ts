import * as z from 'zod';
import { agentName, etcdId, sha256Hex } from '../identifiers.ts';

/** Milliseconds since 1970, by the clock of the agent that followed the log. */
const timeMs = z.int().nonnegative();

/** How far the store has the log of one chain. */
export const storedEnd = z.object({
  clusterId: etcdId,
  origin: sha256Hex.optional(),
  lastIndex: z.int().nonnegative(),
  /** The store has all writes that were committed until this time. */
  lastMs: timeMs.optional(),
  /** The agent that uploaded the last piece. */
  by: agentName,
});
export type StoredEnd = z.infer<typeof storedEnd>;
