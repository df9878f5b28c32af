import { createThrottle, setThrottle, type Throttle } from '../../../base/threads/throttle.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';

const CHECK_INTERVAL_MS = 250;
/** Longer, because each failed login costs etcd a comparison of passwords. */
const RETRY_MS = 5000;
/** The throttle stays on for this time after the last write. */
const AFTER_WRITE_MS = 10_000;

interface Checks {
  readonly etcd: Pick<EtcdClient, 'status'>;
  readonly clock: Clock;
  /** While it returns true, the throttle is off. */
  readonly isUrgent: () => boolean;
}

/** Disposing ends the checks. */
export interface WriteThrottle extends AsyncDisposable {
  readonly throttle: Throttle;
}

/**
 * Returns a throttle that is on while clients write to etcd. An etcd that is stopped or has no quorum
 * commits nothing, so the throttle is off then.
 */
export function throttleDuringWrites(checks: Checks): WriteThrottle {
  const throttle = createThrottle(false);
  const disposed = new AbortController();
  const checking = checkWrites(checks, throttle, disposed.signal);
  return {
    throttle,
    [Symbol.asyncDispose]: async () => {
      disposed.abort();
      await checking;
    },
  };
}

async function checkWrites(
  { etcd, clock, isUrgent }: Checks,
  throttle: Throttle,
  signal: AbortSignal,
): Promise<void> {
  let lastIndex: number | undefined;
  let leftMs = 0;
  while (!signal.aborted) {
    // One failed check does not end the throttling, because an overloaded etcd can respond too late.
    const index = await etcd.status(signal).then(
      ({ raftIndex }) => raftIndex,
      () => undefined,
    );
    if (index !== undefined && lastIndex !== undefined && index !== lastIndex) leftMs = AFTER_WRITE_MS;
    lastIndex = index ?? lastIndex;
    setThrottle(throttle, leftMs > 0 && !isUrgent());
    const pauseMs = index === undefined ? RETRY_MS : CHECK_INTERVAL_MS;
    await clock.sleep(pauseMs, signal).catch(() => undefined);
    leftMs -= pauseMs;
  }
}
