import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** A collection takes about a millisecond for each MiB of the heap. */
const MIN_GARBAGE_BYTES = 12 << 20;
const GARBAGE_SHARE = 0.2;

/** Each thread has its own heap, and its own values here. */
let smallestBytes = Infinity;
let fewestBufferBytes = Infinity;
let collectGarbage: (() => void) | undefined;

/**
 * Collects garbage if the heap of this thread has grown. Call it often during long work with small objects.
 *
 * The agent runs without incremental marking: see `disableIncrementalMarking`. V8 then lets such garbage grow to
 * several times the live objects. A list of 20,000 off-site copies needed over 100 MiB more (Node 20).
 */
export function limitGarbage(): void {
  const usedBytes = getHeapStatistics().used_heap_size;
  smallestBytes = Math.min(smallestBytes, usedBytes);
  if (usedBytes - smallestBytes >= Math.max(MIN_GARBAGE_BYTES, GARBAGE_SHARE * smallestBytes)) collect();
}

/**
 * Like `limitGarbage`, but also collects if there are many buffers. They can be in use, so do not
 * call it often.
 */
export function limitGarbageAndBuffers(): void {
  const bufferBytes = getHeapStatistics().external_memory;
  fewestBufferBytes = Math.min(fewestBufferBytes, bufferBytes);
  if (bufferBytes - fewestBufferBytes >= MIN_GARBAGE_BYTES) collect();
  else limitGarbage();
}

function collect(): void {
  (collectGarbage ??= exposeCollector())();
  smallestBytes = getHeapStatistics().used_heap_size;
}

/** Only a context that begins after the flag has the function. */
function exposeCollector(): () => void {
  setFlagsFromString('--expose-gc');
  return runInNewContext('globalThis.gc ?? (() => {})') as () => void;
}
