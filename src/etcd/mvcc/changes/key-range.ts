/** A range of keys. `end` is exclusive; without it, the range has no end. */
export interface KeyRange {
  readonly start: Buffer;
  readonly end?: Buffer;
}

/**
 * Returns a function that checks whether a key is in one of `ranges`. Keys are Latin-1 text, which
 * has the same order as bytes.
 */
export function rangeTest(ranges: readonly KeyRange[]): (key: string) => boolean {
  const texts = ranges.map(({ start, end }) => ({
    start: start.toString('latin1'),
    end: end?.toString('latin1'),
  }));
  return (key) => texts.some(({ start, end }) => key >= start && (end === undefined || key < end));
}

/** Returns the range of all keys with `prefix`. An empty prefix means all keys. */
export function rangeOfPrefix(prefix: Buffer): KeyRange {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return { start: prefix };
  const end = Buffer.from(prefix.subarray(0, last + 1));
  end[last] = (end[last] ?? 0) + 1;
  return { start: prefix, end };
}
