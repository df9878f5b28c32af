import type { Generation } from '../../formats/cluster/generation.ts';
import { inHistoryOrder } from './history-order.ts';

/** The oldest generations are dropped beyond this number, so that peers cannot fill the disk. */
const MOST_GENERATIONS = 256;

/**
 * Merges generations from a peer into the known ones. Known entries stay unchanged, except for a
 * new revocation.
 */
export function mergeGenerations(
  known: readonly Generation[],
  received: readonly Generation[],
): { readonly generations: Generation[]; readonly changed: Generation[] } {
  const byOperation = new Map(known.map((one) => [one.operation, one]));
  const changed: Generation[] = [];
  for (const one of received) {
    const ours = byOperation.get(one.operation);
    const isNew = ours === undefined;
    const isRevoked = ours?.revokedBy === undefined && one.revokedBy !== undefined;
    if (!isNew && !isRevoked) continue;
    const kept = isNew ? one : { ...ours, revokedBy: one.revokedBy };
    byOperation.set(one.operation, kept);
    changed.push(kept);
  }
  const all = [...byOperation.values()];
  const generations = inHistoryOrder(all, all, (one) => one).slice(-MOST_GENERATIONS);
  return { generations, changed: changed.filter((one) => generations.includes(one)) };
}

/** Removes restores and undos from generations. */
export function withoutOperations(
  generations: readonly Generation[],
  operations: readonly string[],
): Generation[] {
  return generations
    .filter(({ operation }) => !operations.includes(operation))
    .map(({ revokedBy, ...generation }) =>
      revokedBy === undefined || operations.includes(revokedBy) ? generation : { ...generation, revokedBy },
    );
}

/** Merges the generations of all hosts. */
export function generationsOf(
  hosts: readonly { readonly generations: readonly Generation[] }[],
): Generation[] {
  return mergeGenerations(
    [],
    hosts.flatMap(({ generations }) => generations),
  ).generations;
}
