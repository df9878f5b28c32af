/**
 * The message for stored snapshots that cannot be restored.
 *
 * @param example - The ID of one of them, and its problem.
 */
export function unusableSnapshotsText(count: number, example: string): string {
  return count === 1
    ? `a stored snapshot cannot be restored: ${example}`
    : `${count} stored snapshots cannot be restored, for example ${example}`;
}

/** A snapshot or a copy that cannot be restored. */
export interface UnusableSnapshot {
  readonly id: string;
  /** `newer`: a newer release wrote it. All other states are damage. */
  readonly state: string;
  readonly problem: string;
}

/** Separates damaged snapshots from intact ones that a newer release wrote. */
export function splitUnusable(
  unusable: readonly UnusableSnapshot[],
): Record<'damaged' | 'needUpgrade', { id: string; message: string }[]> {
  const listed = (isNewer: boolean): { id: string; message: string }[] =>
    unusable
      .filter(({ state }) => (state === 'newer') === isNewer)
      .map(({ id, problem }) => ({ id, message: problem }));
  return { damaged: listed(false), needUpgrade: listed(true) };
}
