import type { RepeatedJob } from '../../base/tasks/repeat.ts';
import { withOwnSignal } from '../../base/time/time-limit.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { planner } from '../parts/planner.ts';

type Parts = Pick<AgentParts, 'histories' | 'operations' | 'joins'> & Parameters<typeof planner>[0];

const CHECK_EVERY_MS = 1000;
const ANNOUNCE_EVERY_MS = { undecided: 2000, decided: 15_000 };
const PEER_TIMEOUT_MS = 10_000;

/** Records each change of the history. After one has ended, keeps telling the peers. */
export function watchHistories(parts: Parts): RepeatedJob {
  const { histories, history, operations, joins, clock } = parts;
  histories.runningWork = () => {
    if (operations.active !== undefined) return 'restore';
    return joins.isRunning ? 'rejoin' : undefined;
  };
  let announcedMs = -Infinity;
  const step = async (signal: AbortSignal): Promise<void> => {
    if (histories.hasNews()) await withOwnSignal(signal, (own) => histories.observe(own));
    const { ended = [], present } = histories.known ?? {};
    if (!ended.some(({ nextClusterId }) => nextClusterId === present?.clusterId)) return;
    const everyMs = ANNOUNCE_EVERY_MS[history.openHistories.length > 0 ? 'undecided' : 'decided'];
    if (Math.abs(clock.now() - announcedMs) < everyMs) return;
    announcedMs = clock.now();
    await withOwnSignal(signal, (own) => announceHistory(parts, own));
  };
  return {
    what: 'record the history of the member',
    everyMs: CHECK_EVERY_MS,
    retry: { firstMs: 1000, longestMs: 15_000 },
    step,
  };
}

/** Tells each peer that answers. The others hear it with a later call. */
export async function announceHistory(parts: Parts, signal: AbortSignal): Promise<void> {
  const { agents, coordinator, call } = planner(parts);
  const peers = agents.filter((name) => name !== coordinator);
  const message = peers.length === 0 ? undefined : await parts.histories.announcement(signal);
  if (message === undefined) return;
  await Promise.allSettled(
    peers.map((peer) => call(peer, 'history.announce', message, { timeoutMs: PEER_TIMEOUT_MS, signal })),
  );
}
