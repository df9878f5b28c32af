import type { Archive } from '../../backup/archive/archive.ts';
import { asAgentError } from '../../base/agent-error.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { trackSnapshot } from '../parts/track-snapshot.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';

type Parts = Pick<
  AgentParts,
  'backup' | 'operations' | 'joins' | 'underWay' | 'activity' | 'tally' | 'clock' | 'log'
> & { readonly archive: Archive | undefined };

/** Plus a random time of up to the same length, so that the hosts do not take their snapshots at once. */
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
  const closing = new AbortController();
  const ended = keepBase(parts, archive, closing.signal);
  opened.onClose('bases of the log', async () => {
    closing.abort();
    await ended;
  });
}

async function keepBase(parts: Parts, archive: Archive, signal: AbortSignal): Promise<void> {
  const { clock } = parts;
  // A snapshot can succeed and yet be no base, for example if it is disputed. So each attempt counts.
  let retry = { chain: archive.state.chain?.clusterId, afterMs: 0, waitMs: FIRST_RETRY_MS };
  while (!signal.aborted) {
    await clock.sleep(CHECK_EVERY_MS * (1 + Math.random()), signal).catch(() => undefined);
    const chain = archive.state.chain?.clusterId;
    if (!archive.keeper.needsBase || chain !== retry.chain)
      retry = { chain, afterMs: 0, waitMs: FIRST_RETRY_MS };
    if (!isBaseDue(parts, archive) || clock.now() < retry.afterMs) continue;
    // A second snapshot of the same revision would be no better.
    const attempt = takeBase({ ...parts, archive }, { skipUnchanged: retry.afterMs > 0 }, signal);
    if (await wasCancelled(attempt, parts.log, signal)) continue;
    archive.keeper.makeDue();
    retry = { chain, afterMs: clock.now() + retry.waitMs, waitMs: Math.min(MAX_RETRY_MS, 2 * retry.waitMs) };
  }
}

function isBaseDue({ backup }: Parts, { keeper, state }: Archive): boolean {
  return keeper.needsBase && state.problem === undefined && !backup.isRunning;
}

/** Reports a failure. A restore cancels an attempt, and so does another snapshot, which is a base too. */
async function wasCancelled(
  attempt: Promise<void>,
  log: Parts['log'],
  signal: AbortSignal,
): Promise<boolean> {
  try {
    await attempt;
  } catch (error) {
    const { code, message } = asAgentError(error);
    if (signal.aborted || code === 'CANCELLED') return true;
    log.warn({ problem: message }, 'cannot take a snapshot as the base of the log');
  }
  return false;
}

async function takeBase(
  parts: Parts & { readonly archive: Archive },
  { skipUnchanged }: { readonly skipUnchanged: boolean },
  closing: AbortSignal,
): Promise<void> {
  const { archive, backup, operations, log } = parts;
  closing.throwIfAborted();
  // A snapshot since the last tidying can be ahead of the pieces.
  await archive.lookNow(closing);
  if (!(await archive.keeper.decide()).needsBase || backup.isRunning) return;
  const save = (signal: AbortSignal): ReturnType<typeof backup.save> =>
    trackSnapshot(
      parts,
      () => undefined,
      (report) => backup.save({ trigger: 'schedule', skipUnchanged, givesWay: true }, signal, report),
    );
  const taken = await unlessRestoring(operations, save, closing);
  if (taken === undefined || 'skipped' in taken) return;
  const { id, revision } = taken.manifest;
  log.info({ id, revision }, 'snapshot saved as the base of the log');
  await archive.lookNow(closing);
  if (taken.postSnapshot?.ok === false) log.warn({ err: taken.postSnapshot.error }, 'postSnapshot failed');
}
