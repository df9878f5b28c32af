import { asAgentError } from '../base/agent-error.ts';
import type { Clock } from '../base/clock.ts';
import { createThrottle, setThrottle, type Throttle } from '../base/threads/throttle.ts';
import type { EtcdClient } from '../etcd/client.ts';

const CHECK_INTERVAL_MS = 250;
/** The throttle stays on for this many checks after the last write: 10 s. */
const CHECKS_AFTER_WRITE = 40;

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
  let checksLeft = 0;
  while (!signal.aborted) {
    let isBusy: boolean;
    try {
      const { raftIndex } = await etcd.status(signal);
      isBusy = lastIndex !== undefined && raftIndex !== lastIndex;
      lastIndex = raftIndex;
    } catch (error) {
      // An etcd that responds too late can be overloaded.
      isBusy = asAgentError(error).code === 'ETCD_TIMEOUT';
    }
    checksLeft = isBusy ? CHECKS_AFTER_WRITE : checksLeft - 1;
    setThrottle(throttle, checksLeft > 0 && !isUrgent());
    await clock.sleep(CHECK_INTERVAL_MS, signal).catch(() => undefined);
  }
}
