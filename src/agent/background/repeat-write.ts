import type { RepeatedJob } from '../../base/tasks/repeat.ts';

const RETRY_MS = 5000;

/** A part that goes on with its state in memory after a failed write. */
interface Unwritten {
  /** Does nothing if the disk has that state. */
  writeIfBehind(): Promise<void>;
}

/** Repeats a failed write until it succeeds, because the next change can be weeks away. */
export function repeatWrite(what: string, part: Unwritten): RepeatedJob {
  return {
    what: `write ${what}`,
    firstWaitMs: RETRY_MS,
    everyMs: RETRY_MS,
    step: () => part.writeIfBehind(),
  };
}
