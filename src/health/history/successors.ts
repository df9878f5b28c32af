import type { Generation } from '../../formats/cluster/generation.ts';

/** What happened after an operation. Only the newest one can be undone. */
export type Successor =
  | { readonly kind: 'newest'; readonly generation: Generation }
  /** The operation did not finish, or no host knows it. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'undone'; readonly by: string }
  /** The operation is itself the undo of `of`. */
  | { readonly kind: 'undo'; readonly of: string }
  /** A later operation replaced the cluster that this one created. */
  | { readonly kind: 'followed'; readonly by: string }
  /** Another operation replaced the same cluster. */
  | { readonly kind: 'fork'; readonly with: string };

/**
 * Returns whether an operation is the newest in the restore history, or what followed it. Ignores
 * revoked operations.
 */
export function successorOf(operation: string, generations: readonly Generation[]): Successor {
  const generation = generations.find((one) => one.operation === operation);
  if (generation === undefined) {
    const undone = generations.find(({ revokedBy }) => revokedBy === operation);
    return undone === undefined ? { kind: 'unknown' } : { kind: 'undo', of: undone.operation };
  }
  if (generation.revokedBy !== undefined) return { kind: 'undone', by: generation.revokedBy };
  const valid = generations.filter((one) => one.revokedBy === undefined && one !== generation);
  const child = valid.find(({ parentClusterId }) => parentClusterId === generation.clusterId);
  if (child !== undefined) return { kind: 'followed', by: child.operation };
  const { parentClusterId } = generation;
  const twin = valid.find((one) => parentClusterId !== undefined && one.parentClusterId === parentClusterId);
  return twin === undefined ? { kind: 'newest', generation } : { kind: 'fork', with: twin.operation };
}
