import { AgentError } from '../../base/errors/agent-error.ts';
import { withOwnSignal } from '../../base/time/time-limit.ts';
import type { AgentParts } from './agent-parts.ts';

/** Runs `work` with a signal that aborts when a restore begins. Does not run it during one. */
export async function unlessRestoring<T>(
  operations: AgentParts['operations'],
  work: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T | undefined> {
  return operations.boundBy === undefined ? await untilRestoring(operations, work, signal) : undefined;
}

/** Cancels the work when a restore begins, which needs the disk and the network. */
export async function untilRestoring<T>(
  operations: AgentParts['operations'],
  work: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const restoring = new AbortController();
  const stopListening = operations.onChange(() => {
    if (operations.active !== undefined) restoring.abort(new AgentError('CANCELLED', 'a restore began'));
  });
  try {
    return await withOwnSignal(signal, (own) => work(AbortSignal.any([own, restoring.signal])));
  } finally {
    stopListening();
  }
}
