import type { Clock } from '../../base/clock.ts';
import { FailureLog } from '../../base/log/failure-log.ts';
import type { Log } from '../../base/log/log.ts';
import { sleepUnlessAborted } from '../../base/time-limit.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';

const RETRY_MS = 5000;

/** A part that goes on with its state in memory after a failed write. */
interface Unwritten {
  /** Does nothing if the disk has that state. */
  writeIfBehind(): Promise<void>;
}

/** Repeats a failed write until it succeeds, because the next change can be weeks away. */
export function repeatWrite(
  what: string,
  part: Unwritten,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
  opened: ShutdownStack,
): void {
  const closing = new AbortController();
  const failures = new FailureLog(log, `write ${what}`);
  const repeat = async (): Promise<void> => {
    while (await sleepUnlessAborted(clock, RETRY_MS, closing.signal)) {
      try {
        await part.writeIfBehind();
        failures.succeeded();
      } catch (error) {
        failures.failed(error);
      }
    }
  };
  const repeating = repeat();
  opened.onClose(`writes of ${what}`, async () => {
    closing.abort();
    await repeating;
  });
}
