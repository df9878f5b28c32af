import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** A collection takes about a millisecond for each MiB of the heap. */
const MIN_GARBAGE_BYTES = 6 << 20;
const GARBAGE_SHARE = 0.25;
/** If a minor collection leaves this share of the limit, the next one would be due at once. */
const AFTER_MINOR = 0.75;
const MINOR = { type: 'minor' } as const;

type Collector = (options?: typeof MINOR) => void;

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
  if (!hasGrown()) return;
  const collect = (collectGarbage ??= exposeCollector());
  // Most buffers die young, and a minor collection is far cheaper. V8 counts the freed buffers
  // until the next collection begins, so another one follows each.
  collect(MINOR);
  collect(MINOR);
  if (!hasGrown(AFTER_MINOR)) return;
  collect();
  collect(MINOR);
  smallestBytes = usedBytes();
}

function hasGrown(shareOfLimit = 1): boolean {
  const nowBytes = usedBytes();
  smallestBytes = Math.min(smallestBytes, nowBytes);
  return (
    nowBytes - smallestBytes >= shareOfLimit * Math.max(MIN_GARBAGE_BYTES, GARBAGE_SHARE * smallestBytes)
  );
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
