import { setImmediate as nextTurn } from 'node:timers/promises';

/** Lets the event loop run during long synchronous work. Throws the reason of the signal if it is aborted. */
export async function yieldToEventLoop(signal: AbortSignal): Promise<void> {
  await nextTurn();
  signal.throwIfAborted();
}
