import type { LiveKey } from './live-key.ts';

/**
 * The difference of a key between two snapshots. `same` means that it was not written in between.
 */
export type KeyDifference =
  | { readonly kind: 'added'; readonly after: LiveKey }
  | { readonly kind: 'removed'; readonly before: LiveKey }
  /** Another value or another lease. */
  | { readonly kind: 'changed'; readonly before: LiveKey; readonly after: LiveKey }
  /** Written again with the same value and the same lease. */
  | { readonly kind: 'rewritten'; readonly before: LiveKey; readonly after: LiveKey }
  | { readonly kind: 'same'; readonly before: LiveKey; readonly after: LiveKey };

/**
 * Compares two snapshots key by key. Both inputs must be in key order and contain the hashes of the
 * values.
 */
export async function* diffKeys(
  before: AsyncGenerator<LiveKey>,
  after: AsyncGenerator<LiveKey>,
): AsyncGenerator<KeyDifference> {
  try {
    let older = await next(before);
    let newer = await next(after);
    while (older !== undefined || newer !== undefined) {
      const order = compare(older, newer);
      const difference = differenceOf(order <= 0 ? older : undefined, order >= 0 ? newer : undefined);
      if (difference !== undefined) yield difference;
      if (order <= 0) older = await next(before);
      if (order >= 0) newer = await next(after);
    }
  } finally {
    await before.return(undefined);
    await after.return(undefined);
  }
}

/** Whether one write can undo a difference. It cannot bring a lease back, which may have ended. */
export function isRepairable(difference: KeyDifference): boolean {
  return (
    difference.kind === 'added' ||
    difference.before.lease === ('after' in difference ? difference.after.lease : 0n)
  );
}

async function next(keys: AsyncGenerator<LiveKey>): Promise<LiveKey | undefined> {
  const result = await keys.next();
  return result.done === true ? undefined : result.value;
}

/** Returns a negative number when `a` comes first. A finished input comes last. */
function compare(a: LiveKey | undefined, b: LiveKey | undefined): number {
  if (a === undefined) return 1;
  return b === undefined ? -1 : a.key.compare(b.key);
}

function differenceOf(before: LiveKey | undefined, after: LiveKey | undefined): KeyDifference | undefined {
  if (before === undefined) return after === undefined ? undefined : { kind: 'added', after };
  if (after === undefined) return { kind: 'removed', before };
  if (before.valueHash !== after.valueHash || before.lease !== after.lease) {
    return { kind: 'changed', before, after };
  }
  return { kind: before.modRevision === after.modRevision ? 'same' : 'rewritten', before, after };
}
