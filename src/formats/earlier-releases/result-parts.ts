import { isJsonObject } from './former-fields.ts';

// One line with the result for thousands of copies would be in memory several times, on both sides.

/** With this header, a client accepts lines of the type `part`. Those of earlier releases do not. */
export const PARTS_HEADER = 'lifeboat-accepts-parts';

/** The methods whose lists can have any length, also none. */
export const METHODS_WITH_PARTS: readonly string[] = [
  'snapshot.list-offsite',
  'snapshot.prune-offsite',
  'ids.list',
];

const ITEMS_IN_PART = 200;

/** Splits a result into valid results. Each has the next items of each list, and all other fields. */
export function partsOf(result: unknown): unknown[] {
  const fields = isJsonObject(result) ? Object.entries(result) : [];
  const longest = Math.max(0, ...fields.map(([, value]) => (Array.isArray(value) ? value.length : 0)));
  if (longest <= ITEMS_IN_PART) return [result];
  return Array.from({ length: Math.ceil(longest / ITEMS_IN_PART) }, (_, index) => {
    const partOf = (value: unknown): unknown =>
      Array.isArray(value) ? value.slice(index * ITEMS_IN_PART, (index + 1) * ITEMS_IN_PART) : value;
    return Object.fromEntries(fields.map(([name, value]) => [name, partOf(value)]));
  });
}

/** Adds the items of the next part to the lists of `joined`, and returns it. */
export function joinPart<T>(joined: T | undefined, part: T): T {
  if (!isJsonObject(joined) || !isJsonObject(part)) return part;
  for (const [name, items] of Object.entries(part)) {
    const list = joined[name];
    if (Array.isArray(list) && Array.isArray(items)) list.push(...(items as unknown[]));
  }
  return joined;
}
