import type { Generation } from '../../formats/cluster/generation.ts';

/** An operation, with the cluster that it found if that is known. */
export interface PlacedOperation {
  readonly operation: string;
  readonly foundClusterId?: string | undefined;
}

/** A finished restore or undo, and the cluster that it led to. */
interface Step {
  readonly operation: string;
  readonly clusterId: string | undefined;
  readonly isUndo?: true;
}

/**
 * Sorts operations, the oldest first. An ID begins with the time of its coordinator, whose clock can be wrong. So the
 * history decides: each restore follows the one that made its parent cluster. The time decides only what it leaves open.
 */
export function inHistoryOrder<T>(
  items: readonly T[],
  generations: readonly Generation[],
  place: (item: T) => PlacedOperation,
): T[] {
  const steps = stepsOf(generations);
  const placed = items.map((item) => {
    const found = place(item);
    return { item, time: timeOf(found.operation), position: positionOf(found, steps) };
  });
  return placed.sort((a, b) => a.position - b.position || compare(a.time, b.time)).map(({ item }) => item);
}

/** Returns the last finished restore or undo. */
export function lastOperationOf(generations: readonly Generation[]): string | undefined {
  return stepsOf(generations).at(-1)?.operation;
}

/** An operation that did not finish, or a rejoin, is between two steps. */
function positionOf({ operation, foundClusterId }: PlacedOperation, steps: readonly Step[]): number {
  const own = steps.findIndex((step) => step.operation === operation);
  if (own >= 0) return own;
  const isBefore = (step: Step): boolean => timeOf(step.operation) < timeOf(operation);
  if (foundClusterId === undefined) return steps.findLastIndex(isBefore) + 0.5;
  // After an undo, a cluster is the current one for a second time.
  const isEntry = (step: Step): boolean =>
    step.clusterId === foundClusterId && (!step.isUndo || isBefore(step));
  return steps.findLastIndex(isEntry) + 0.5;
}

function stepsOf(generations: readonly Generation[]): Step[] {
  const steps: Step[] = [];
  // A cluster is replaced again only after the undo of its earlier restore.
  const sorted = generations.toSorted(
    (a, b) =>
      Number(a.revokedBy === undefined) - Number(b.revokedBy === undefined) ||
      compare(a.operation, b.operation),
  );
  const left = new Set(sorted);
  const add = (generation: Generation): void => {
    if (!left.delete(generation)) return;
    const { operation, clusterId, parentClusterId, revokedBy } = generation;
    steps.push({ operation, clusterId });
    for (const child of sorted) if (child.parentClusterId === clusterId) add(child);
    if (revokedBy !== undefined)
      steps.push({ operation: revokedBy, clusterId: parentClusterId, isUndo: true });
  };
  const made = new Set(generations.map(({ clusterId }) => clusterId));
  const roots = sorted.filter(({ parentClusterId = '' }) => !made.has(parentClusterId));
  // False reports can form a circle, which has no root.
  for (const generation of [...roots, ...sorted]) add(generation);
  return steps;
}

/** The ID of a rejoin has a word before its time. */
function timeOf(operation: string): string {
  return /\d{8}T.*/.exec(operation)?.[0] ?? '';
}

function compare(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}
