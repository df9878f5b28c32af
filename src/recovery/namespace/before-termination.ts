import { AgentError } from '../../base/errors/agent-error.ts';
import type { PageFile } from '../../etcd/bbolt/page-file.ts';
import { keyOfObject, PATHS } from '../../etcd/kubernetes/object-key.ts';
import type { Deletion } from '../../etcd/mvcc/changes/find-deletions.ts';
import { findDeletionToUndo } from '../keys/before-deletion.ts';
import type { KeyClient } from '../keys/compare-keys.ts';
import type { NamespaceHistory, Termination } from './find-terminations.ts';
import { namespaceObject, selectionOf, type NamespaceScope } from './namespace-scope.ts';

/** Kubernetes deletes these all the time. */
const SHORT_LIVED = [PATHS.pods, PATHS.events, PATHS.endpoints, PATHS.endpointSlices];

interface Search {
  readonly scope: NamespaceScope;
  readonly history: NamespaceHistory;
  readonly etcd: KeyClient;
  readonly scratchDirectory: string;
}

/**
 * Finds the deletion that `--before-deletion` undoes: the last one of the namespace. If the namespace
 * itself was not deleted, or is already back, it is a deletion of objects in it.
 *
 * @returns `undefined` if the snapshot is older than the deletion.
 * @throws {AgentError} `REVISION_COMPACTED`, `NAMESPACE_REFUSED`; the errors of `findDeletionToUndo`.
 */
export async function findTerminationToUndo(
  file: PageFile,
  { scope, history, etcd, scratchDirectory }: Search,
  signal: AbortSignal,
): Promise<Deletion | undefined> {
  const { alive, terminations } = history;
  const last = terminations.at(-1);
  if (alive !== undefined) {
    const key = keyOfObject(namespaceObject(scope), scope.prefix);
    const [present] = (await etcd.range({ key, keysOnly: true }, signal)).keyValues;
    if (present?.createRevision !== alive.createRevision) return undefined;
    if (last === undefined || last.uid === alive.uid) {
      const selection = { ...selectionOf(scope, SHORT_LIVED), keys: [] };
      return await findDeletionToUndo(file, { selection, etcd, leased: false, scratchDirectory }, signal);
    }
  }
  return last && usable(last, scope.namespace);
}

function usable({ deletion, obstacle }: Termination, namespace: string): Deletion {
  if (obstacle === undefined) return deletion;
  if (obstacle === 'compacted') {
    throw new AgentError(
      'REVISION_COMPACTED',
      `a compaction has removed the state before the deletion of namespace ${namespace}. Use a snapshot from before the deletion`,
    );
  }
  throw new AgentError(
    'NAMESPACE_REFUSED',
    `Namespace ${namespace} is encrypted or unreadable, so the beginning of its deletion is unknown. Use a snapshot from before the deletion, or --revision`,
  );
}
