import * as z from 'zod';

/**
 * The hash of a plan, or at least its first 8 characters. This protects an operator from running another plan by
 * mistake. It does not protect from an attacker, who can search for a plan whose hash begins the same way. So a
 * beginning only selects one of the agent's own plans, and agents compare whole hashes with each other.
 */
export const planHashBeginning = z
  .string()
  .regex(/^[0-9a-f]{8,64}$/, 'must be at least the first 8 characters of a plan hash, in lower case')
  .max(64);

/** Whether the operator typed enough of this hash. */
export function beginsPlanHash(typed: string, hash: string): boolean {
  return planHashBeginning.safeParse(typed).success && hash.startsWith(typed);
}
