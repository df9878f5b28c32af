/**
 * Limits for one request to etcd: the default of --max-txn-ops, and less than the default of
 * --max-request-bytes (1.5 MiB; etcd: server/embed/config.go).
 */
export const REQUEST_LIMITS: BatchLimits = { items: 128, bytes: 1_000_000 };

export interface BatchLimits {
  readonly items: number;
  readonly bytes: number;
}

/** Protobuf overhead of one key in a request. */
const OVERHEAD_BYTES = 64;

/**
 * Returns the maximum size that a key adds to a request. The key appears three times: in the
 * comparison, in the write, and in the read if the comparison fails.
 */
export function requestBytes(keyBytes: number, valueBytes: number): number {
  return 3 * keyBytes + valueBytes + OVERHEAD_BYTES;
}

/**
 * Groups items into batches within the limits, in order. An item that exceeds the limits gets its
 * own batch.
 */
export async function* batchesOf<T>(
  items: AsyncIterable<T> | Iterable<T>,
  bytesOf: (item: T) => number,
  limits: BatchLimits = REQUEST_LIMITS,
): AsyncGenerator<T[]> {
  let batch: T[] = [];
  let bytes = 0;
  for await (const item of items) {
    const itemBytes = bytesOf(item);
    if (batch.length > 0 && (batch.length === limits.items || bytes + itemBytes > limits.bytes)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(item);
    bytes += itemBytes;
  }
  if (batch.length > 0) yield batch;
}
