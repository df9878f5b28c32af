import { AgentError } from '../../base/agent-error.ts';
import type { AgentParts } from './agent-parts.ts';

/** Runs `work` with a signal that aborts when a restore begins. Does not run it during one. */
export async function unlessRestoring<T>(
  operations: AgentParts['operations'],
  work: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T | undefined> {
  if (operations.boundBy !== undefined) return undefined;
  const restoring = new AbortController();
  const stopListening = operations.onChange(() => {
    if (operations.active !== undefined) restoring.abort(new AgentError('CANCELLED', 'a restore began'));
  });
  try {
    return await work(AbortSignal.any([signal, restoring.signal]));
  } finally {
    stopListening();
  }
}
