import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Slows down a running job in another thread. While the throttle is on, the job works in steps of less
 * than a millisecond, and pauses after each one. Shared memory: pass it in the parameters of the job.
 *
 * For `throttle: true`. A low priority has no effect between control groups, and Linux lets a running
 * thread continue for some milliseconds. etcd's slowest writes wait for that (docs/benchmarks.md).
 */
export interface Throttle {
  readonly state: Int32Array;
}

const PAUSE_MS = 2;
/** So that the job also ends on a busy host, where each step waits for the processor. */
const MAX_PAUSE_MS = 20;
/** Of all cores together. At 15 % of two cores, the latency of etcd's slowest writes was up to 1.5 times as high. */
const MAX_CPU_SHARE = 1 / 16;
const COMPUTE_STEP_BYTES = 16 << 10;
const TRANSFER_STEP_BYTES = 64 << 10;
const [OFF, ON] = [0, 1];
const CORES = availableParallelism();

export function createThrottle(isOn: boolean): Throttle {
  const throttle = { state: new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)) };
  setThrottle(throttle, isOn);
  return throttle;
}

export function setThrottle({ state }: Throttle, isOn: boolean): void {
  Atomics.store(state, 0, isOn ? ON : OFF);
}

export function isThrottled(throttle: Throttle | undefined): throttle is Throttle {
  return throttle !== undefined && Atomics.load(throttle.state, 0) === ON;
}

/**
 * Yields the bytes in steps for work such as compression, and pauses after each one. Yields the rest at
 * once when the throttle is off. Blocks. Use it only in worker threads.
 */
export function* computeSteps(bytes: Buffer, throttle: Throttle | undefined): Generator<Buffer> {
  let position = 0;
  for (; position < bytes.length && isThrottled(throttle); position += COMPUTE_STEP_BYTES) {
    const startedMs = performance.now();
    yield bytes.subarray(position, position + COMPUTE_STEP_BYTES);
    Atomics.wait(throttle.state, 0, ON, pauseAfterStepMs(performance.now() - startedMs, CORES));
  }
  if (position < bytes.length) yield bytes.subarray(position);
}

/** Returns the pause that limits a job with such steps to its share of the CPU time. */
export function pauseAfterStepMs(stepMs: number, cores: number): number {
  return Math.min(Math.max(stepMs / (MAX_CPU_SHARE * cores) - stepMs, PAUSE_MS), MAX_PAUSE_MS);
}

/** Like `computeSteps`, for less work: to hash, write or send the bytes. Does not block. */
export async function* transferSteps(bytes: Buffer, throttle: Throttle | undefined): AsyncGenerator<Buffer> {
  let position = 0;
  for (; position < bytes.length && isThrottled(throttle); position += TRANSFER_STEP_BYTES) {
    yield bytes.subarray(position, position + TRANSFER_STEP_BYTES);
    await sleep(PAUSE_MS);
  }
  if (position < bytes.length) yield bytes.subarray(position);
}
