/**
 * The message for stored snapshots that cannot be restored.
 *
 * @param example - The ID of one of them, and its problem.
 */
export function damagedSnapshotsText(count: number, example: string): string {
  return count === 1
    ? `a stored snapshot cannot be restored: ${example}`
    : `${count} stored snapshots cannot be restored, for example ${example}`;
}
