import type { Log } from '../../../base/log/log.ts';
import { inBatches } from '../../../base/tasks/batches.ts';
import { formatDuration } from '../../../base/text/units.ts';
import type { KeepPolicy } from '../../catalog/retention/keep-rules.ts';
import { MAX_CLOCK_OFFSET_MS } from '../../stores/remote/remote-store.ts';
import { CALLS_AT_ONCE } from '../../stores/thread/store-session.ts';
import { EXPIRED_NAME, nameIn } from '../store/copy-names.ts';
import type { StoreContext } from '../store/offsite-context.ts';
import type { OffsiteCopies } from '../stored-copies/list-copies.ts';
import { decideCopies } from './copy-retention.ts';

/** The length of a line in the log is limited. */
const MAX_LOGGED = 100;

/**
 * Marks the copies that no rule keeps. Removes nothing, because hosts should not have the permission:
 * `pruneCopies` does, a day later. Until then, a pin keeps the copy.
 *
 * Marks nothing while the clock of this host is wrong: its newest copies then have wrong dates, and
 * take the places of right ones.
 *
 * @param listed - From `listLiveCopies`, and the copy that this host has stored since.
 * @returns The IDs of the copies.
 * @throws {AgentError} The errors of `RemoteCalls`.
 */
export async function markExpired(
  context: StoreContext & { readonly log: Log },
  { keep, listed }: { readonly keep: KeepPolicy; readonly listed: Pick<OffsiteCopies, 'copies'> },
  signal: AbortSignal,
): Promise<string[]> {
  const { store, identity, clock, lineage, log } = context;
  const expired = decideCopies(listed.copies, { keep, lineage })
    .filter(({ isKept, copy }) => !isKept && copy.expiredAtMs === undefined)
    .map(({ copy }) => copy.manifest.id);
  if (expired.length === 0) return [];
  return await store.inSession(signal, async (session) => {
    const offsetMs = Math.abs((await session.timeMs()) - clock.now());
    if (offsetMs > MAX_CLOCK_OFFSET_MS) {
      const difference = formatDuration(offsetMs);
      log.warn({ difference }, 'expired copies are not marked, because the clock of this host is wrong');
      return [];
    }
    const text = `${JSON.stringify({ by: identity.self, at: new Date(clock.now()).toISOString() })}\n`;
    for await (const ids of inBatches(expired, CALLS_AT_ONCE)) {
      await Promise.all(ids.map((id) => session.putIfAbsent(nameIn(id, EXPIRED_NAME), text)));
    }
    log.info(
      { expired: expired.slice(0, MAX_LOGGED), count: expired.length },
      'marked expired off-site copies',
    );
    return expired;
  });
}
