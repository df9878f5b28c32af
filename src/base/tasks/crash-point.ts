import { appendFileSync } from 'node:fs';

/** Called with the name of each place where a crash leaves a different state on disk than before. */
export type PassPoint = (name: string) => void;

/** Makes a test kill the agent at a named place. */
export interface CrashRequest {
  /** The place and the number of the pass, for example `after vote/first=commit#1`. */
  readonly at?: string;
  /** Default: `SIGKILL`. With `SIGSTOP`, the test can cause a fault and then continue the agent with SIGCONT. */
  readonly signal?: string;
  /** Receives one line for each place that the agent passes. */
  readonly listFile?: string;
}

/** Used in production: does nothing. */
export function passNothing(): void {
  // Nothing to do.
}

/** Kills this process with SIGKILL at the requested place. As after a power failure, nothing is flushed or closed. */
export function crashPoints({ at, signal = 'SIGKILL', listFile }: CrashRequest = {}): PassPoint {
  if (at === undefined && listFile === undefined) return passNothing;
  const [, requested, count = '1'] = /^(.*?)(?:#(\d+))?$/.exec(at ?? '') ?? [];
  let left = Number(count);
  return (name) => {
    if (listFile !== undefined) appendFileSync(listFile, `${name}\n`);
    if (name !== requested) return;
    left -= 1;
    if (left === 0) process.kill(process.pid, signal);
  };
}
