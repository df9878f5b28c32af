import { AgentError } from '../../base/agent-error.ts';
import type { RemoteCalls } from '../stores/remote-calls.ts';

/**
 * Removes files in this order.
 *
 * @throws {AgentError} `REMOTE_REMOVAL_REFUSED`, and the errors of `RemoteCalls`.
 */
export async function removeFiles(
  store: RemoteCalls,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (names.length === 0) return;
  try {
    await store.removeFiles(names, { signal });
  } catch (error) {
    if (!(error instanceof AgentError) || error.code !== 'REMOTE_REFUSED') throw error;
    throw new AgentError('REMOTE_REMOVAL_REFUSED', error.message, { cause: error });
  }
}
