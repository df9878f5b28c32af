import type { Session } from '../session.ts';

const TIMEOUT_MS = 20_000;
const PAUSE_MS = 250;

/**
 * Waits until the agent is connected to all peers, at most 20 s. A peer opens its listener again after it has learned of a new
 * host.
 *
 * @returns The peers that are not connected.
 */
export async function waitForPeers(session: Session, signal: AbortSignal): Promise<string[]> {
  const { clock } = session.surroundings;
  const endMs = clock.now() + TIMEOUT_MS;
  for (;;) {
    const { peers } = await session.call('status', {}, { signal });
    const missing = peers.filter(({ state }) => state !== 'connected').map(({ name }) => name);
    if (missing.length === 0 || clock.now() > endMs) return missing;
    await clock.sleep(PAUSE_MS, signal);
  }
}
