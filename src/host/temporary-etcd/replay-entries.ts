import type { ReplayContext, Replayed, ReplayOptions } from './replay-types.ts';

export function replayEntries(
  _context: ReplayContext,
  _replay: ReplayOptions & Record<string, unknown>,
  _signal: AbortSignal,
): Promise<Replayed> {
  return Promise.reject(new Error('the replay is not available yet'));
}
