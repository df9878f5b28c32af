import { buffer } from 'node:stream/consumers';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { isRemoteName } from './remote-name.ts';
import type { RemoteStore } from './remote-store.ts';

/** Where the copies are. Other programs can have any number of files beside it. */
export const CHECKED_PREFIX = 'snapshots/';

/** With a length, so that the request has a range, as that of a fetch has. */
const RANGE = { startByte: 0, lengthBytes: 1024 } as const;

/** Returns the first, the middle and the last name. Neighbours belong to one copy, which can be damaged. */
export function samplesOf(listed: readonly string[]): string[] {
  const names = listed.filter((name) => isRemoteName(name));
  return [...new Set([names.at(-1), names[names.length >> 1], names[0]].flatMap((name) => name ?? []))];
}

/**
 * Checks that this host may read files. One readable file proves it: a single bad file is a row in
 * the list of copies, and stops nothing else. Files that do not exist prove nothing.
 *
 * @param isProof - Whether the store gives this error only to a host that may read.
 * @throws {AgentError} The first error, if no file can be read.
 */
export async function requireOneReadable(
  store: Pick<RemoteStore, 'read'>,
  names: readonly string[],
  { signal, isProof }: { readonly signal: AbortSignal; readonly isProof?: (error: AgentError) => boolean },
): Promise<void> {
  const refusals: AgentError[] = [];
  for (const name of names) {
    try {
      await buffer(store.read(name, RANGE, signal));
      return;
    } catch (error) {
      if (!(error instanceof AgentError) || error.retryable) throw error;
      if (isProof?.(error) === true) return;
      refusals.push(error);
    }
  }
  const refusal = refusals.find(({ code }) => code !== 'REMOTE_FILE_UNKNOWN');
  if (refusal !== undefined) throw refusal;
}
