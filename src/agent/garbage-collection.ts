import { setFlagsFromString } from 'node:v8';
import type { Worker } from 'node:worker_threads';

/**
 * Disables incremental marking in the garbage collector of this process.
 *
 * V8 starts a marking phase after each 64 MiB of new buffers, whatever the size of the heap. During a snapshot, incremental
 * marking used more than half of the agent's CPU time. Marking a heap of 20 MB at once takes about 10 ms (Node 20).
 */
export function disableIncrementalMarking(): void {
  setFlagsFromString('--no-incremental-marking');
}

/**
 * Keeps the young generation of this process at its current size. Threads have a separate limit.
 *
 * V8 doubles the young generation when many objects survive, up to three times 16 MiB, and does not return the memory. V8
 * reads the flag for the maximum size only at process start. It reads this flag at each growth, so the flag also works
 * after the start (Node 20 to 26). Each new thread resets it (V8: Heap::ConfigureHeap).
 */
export function keepYoungGenerationSmall(): void {
  stopGrowth();
  process.off('worker', stopGrowthAfter).on('worker', stopGrowthAfter);
}

function stopGrowthAfter(worker: Worker): void {
  worker.once('online', stopGrowth);
}

function stopGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
}
