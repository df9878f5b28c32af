import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** A collection takes about a millisecond for each MiB of the heap. */
const MIN_GARBAGE_BYTES = 12 << 20;
const GARBAGE_SHARE = 0.2;

type Collector = (options?: { readonly type: 'minor' }) => void;

/** Each thread has its own heap, and its own values here. */
let smallestBytes = Infinity;
let collectGarbage: Collector | undefined;

/**
 * Collects garbage if the objects and buffers of this thread have grown. Call it often during long work.
 *
 * The agent runs without incremental marking: see `disableIncrementalMarking`. V8 then lets garbage
 * grow to several times the live objects, and lets each thread keep 64 MiB of dead buffers.
 */
export function limitGarbage(): void {
  const nowBytes = usedBytes();
  smallestBytes = Math.min(smallestBytes, nowBytes);
  if (nowBytes - smallestBytes < Math.max(MIN_GARBAGE_BYTES, GARBAGE_SHARE * smallestBytes)) return;
  (collectGarbage ??= exposeCollector())();
  // V8 counts the freed buffers until the next collection begins.
  collectGarbage({ type: 'minor' });
  smallestBytes = usedBytes();
}

function usedBytes(): number {
  const { used_heap_size: objectBytes, external_memory: bufferBytes } = getHeapStatistics();
  return objectBytes + bufferBytes;
}

/** Only a context that begins after the flag has the function. */
function exposeCollector(): Collector {
  setFlagsFromString('--expose-gc');
  return runInNewContext('globalThis.gc ?? (() => {})') as Collector;
}
