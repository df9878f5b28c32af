import { AgentError } from '../../../base/errors/agent-error.ts';
import type { RemoteCalls } from '../../stores/thread/remote-calls.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';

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
  if (names.length > 0) await explainRefusal(store.removeFiles(names, { signal }));
}

/** Like `removeFiles`, for one of many files. */
export async function removeInSession(session: StoreSession, name: string): Promise<void> {
  await explainRefusal(session.remove(name));
}

async function explainRefusal(removal: Promise<void>): Promise<void> {
  try {
    await removal;
  } catch (error) {
    if (!(error instanceof AgentError) || error.code !== 'REMOTE_REFUSED') throw error;
    throw new AgentError('REMOTE_REMOVAL_REFUSED', error.message, { cause: error });
  }
}
