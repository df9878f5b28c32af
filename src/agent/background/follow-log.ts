import type { Archive } from '../../backup/archive/archive.ts';
import type { RepeatedJob } from '../../base/repeat.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { saveBase } from '../parts/track-snapshot.ts';

type Parts = Pick<
  AgentParts,
  'backup' | 'operations' | 'joins' | 'underWay' | 'activity' | 'tally' | 'clock' | 'log'
> & { readonly archive: Archive | undefined };

/** How often to check for a base. A random delay is added, so hosts do not all save at once. */
const CHECK_EVERY_MS = 2000;
const FIRST_RETRY_MS = 15_000;
const MAX_RETRY_MS = 30 * 60_000;

/** Starts to follow the log, and takes a snapshot whenever its pieces need a base. */
export function followLog(parts: Parts, opened: ShutdownStack): void {
  const { archive, operations, joins } = parts;
  if (archive === undefined) return;
  archive.start(() => {
    if (operations.active !== undefined) return 'a restore is running';
    return joins.isRunning ? 'a rejoin is running' : undefined;
  });
  opened.onClose('log archive', () => archive.close());
  opened.repeat(keepLocalBase(parts, archive));
}

function keepLocalBase(parts: Parts, archive: Archive): RepeatedJob {
  const { backup, clock } = parts;
  const { keeper } = archive;
  let retry = { chain: archive.state.chain?.clusterId, afterMs: 0, waitMs: FIRST_RETRY_MS };
  // Each attempt doubles the wait, even a good one: a disputed snapshot, for example, is no base.
  const countAttempt = (): void => {
    keeper.makeDue();
    retry = {
      ...retry,
      afterMs: clock.now() + retry.waitMs,
      waitMs: Math.min(MAX_RETRY_MS, 2 * retry.waitMs),
    };
  };
  const everyMs = CHECK_EVERY_MS * (1 + Math.random());
  const step = async (signal: AbortSignal): Promise<number | 'skipped'> => {
    const chain = archive.state.chain?.clusterId;
    if (!keeper.needsBase || chain !== retry.chain) retry = { chain, afterMs: 0, waitMs: FIRST_RETRY_MS };
    if (!keeper.needsBase) return everyMs;
    if (archive.state.problem !== undefined || backup.isRunning || clock.now() < retry.afterMs)
      return 'skipped';
    // A retry skips an unchanged revision, because a second snapshot of it would be no base either.
    await takeBase(parts, archive, retry.afterMs > 0, signal);
    countAttempt();
    return everyMs;
  };
  const what = 'take a snapshot as the base of the log';
  return { what, firstWaitMs: everyMs, everyMs, givesWay: true, step, onFailure: countAttempt };
}

async function takeBase(
  parts: Parts,
  archive: Archive,
  isRetry: boolean,
  signal: AbortSignal,
): Promise<void> {
  // A new snapshot counts as a base only when the pieces have reached its last entry.
  await archive.lookNow(signal);
  if (!(await archive.keeper.decide()).needsBase || parts.backup.isRunning) return;
  if ((await saveBase(parts, isRetry, signal)) !== undefined) await archive.lookNow(signal);
}
