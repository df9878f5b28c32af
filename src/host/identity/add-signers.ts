import { isDeepStrictEqual } from 'node:util';
import type { Signers } from '../../formats/agents/signers.ts';
import { readSigners, writeSigners } from './signers-file.ts';
import { mergeSigners, NO_SIGNERS } from './signers.ts';

/**
 * Merges the signers of a recovery file into those of this host. The agent reads them at its next start.
 *
 * @returns Whether anything changed.
 * @throws {AgentError} The errors of `readSigners` and `writeSigners`.
 */
export async function addSigners(stateDir: string, former: Signers): Promise<boolean> {
  const before = (await readSigners(stateDir)) ?? NO_SIGNERS;
  const merged = mergeSigners(before, former);
  if (isDeepStrictEqual(merged, before)) return false;
  await writeSigners(stateDir, merged);
  return true;
}
