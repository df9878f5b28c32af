import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import type { OperationDecision } from '../../../formats/recovery/plan.ts';

/** Returns the snapshot that an operation restores, or the operation that it undoes. */
export function sourceOf(decided: OperationDecision): Pick<OperationView, 'snapshot' | 'undoes'> {
  if ('undoes' in decided) {
    const { clusterId, revision } = decided.returnsTo;
    return { undoes: { operation: decided.undoes.operation, clusterId, revision } };
  }
  const { id, revision, sizeBytes } = decided.snapshot;
  return { snapshot: { id, revision, sizeBytes } };
}
