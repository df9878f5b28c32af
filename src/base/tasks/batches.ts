/** Returns the items in groups of this size. The last group can be smaller. */
export async function* inBatches<T>(items: Iterable<T> | AsyncIterable<T>, size: number): AsyncIterable<T[]> {
  let batch: T[] = [];
  for await (const item of items) {
    if (batch.push(item) < size) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}

/** Works on some items at a time, and returns the results in the order of the items. */
export async function* mapInBatches<T, R>(
  items: Iterable<T> | AsyncIterable<T>,
  size: number,
  work: (item: T) => Promise<R>,
): AsyncIterable<R> {
  for await (const batch of inBatches(items, size)) yield* await Promise.all(batch.map(work));
}

/** `Array.fromAsync` needs Node 22. */
export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
