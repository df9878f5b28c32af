import * as z from 'zod';
import { agentName, isoTime, sha256Hex } from '../fields/identifiers.ts';

/** Of each list in `Signers`. */
export const MAX_SIGNERS = 1000;

/** An operator's decision about what one host stored off-site. */
const distrust = z.object({
  name: agentName,
  /** The one key that is meant, if the agents know each other by their keys. Otherwise the name is meant. */
  certificateSha256: sha256Hex.exactOptional(),
  /** By the clock of the store. Missing if the operator took the decision back. */
  after: isoTime.exactOptional(),
  /** Grows with each correction. Hosts adopt the entry with the higher number. */
  serial: z.int().positive(),
});
export type Distrust = z.infer<typeof distrust>;

/** Who may have signed the off-site copies of this cluster. The agents exchange it. */
export const signers = z.object({
  /** All agents that a configuration ever named. Empty if the agents know each other by their keys. */
  names: z.array(agentName).max(MAX_SIGNERS),
  distrusted: z.array(distrust).max(MAX_SIGNERS),
});
export type Signers = z.infer<typeof signers>;

/** `signers.json`, and a comment in the recovery file. */
export const signersFile = signers.extend({ version: z.literal(1) });
