import type { PageFile } from '../../etcd/bbolt/page-file.ts';
import { keyOfObject } from '../../etcd/kubernetes/object-key.ts';
import { readObject } from '../../etcd/kubernetes/stored-object.ts';
import { valueOfChange, visitChanges, type Visit } from '../../etcd/kubernetes/visit-changes.ts';
import { readKeyspaceFacts } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import type { Deletion } from '../../etcd/mvcc/changes/find-deletions.ts';
import { rangeTest } from '../../etcd/mvcc/changes/key-range.ts';
import type { KeyspaceEntry } from '../../etcd/mvcc/changes/keyspace-entries.ts';
import { rangesOf } from '../keys/selection.ts';
import { namespaceObject, selectionOf, type NamespaceScope } from './namespace-scope.ts';

const MAX_TERMINATIONS = 8;

/** The deletion of a namespace. It begins when the Namespace gets its deletion timestamp. */
export interface Termination {
  readonly deletion: Deletion;
  readonly uid: string | undefined;
  /** Why the snapshot cannot show the revision before it. */
  readonly obstacle: 'compacted' | 'unreadable' | undefined;
}

export interface NamespaceHistory {
  /** The last ones, oldest first. */
  readonly terminations: readonly Termination[];
  /** The Namespace at the newest revision, unless it is deleted or Terminating. */
  readonly alive: { readonly uid: string | undefined; readonly createRevision: number } | undefined;
}

/** @throws {AgentError} The errors of `visitChanges`. */
export async function findTerminations(
  file: PageFile,
  scope: NamespaceScope,
  signal: AbortSignal,
): Promise<NamespaceHistory> {
  const ownKey = keyOfObject(namespaceObject(scope), scope.prefix).toString('latin1');
  const isInside = rangeTest(rangesOf(selectionOf(scope)));
  const history = new HistoryReader(readKeyspaceFacts(file).compactRevision);
  const onChange: Visit['onChange'] = (key, change) => {
    if (key === ownKey) history.addNamespace(change);
    else if (change.isTombstone && isInside(key)) history.addDeleted(change);
  };
  await visitChanges(file, { onChange }, signal);
  return history;
}

class HistoryReader implements NamespaceHistory {
  terminations: Termination[] = [];
  alive: NamespaceHistory['alive'];
  #open: Deletion | undefined;
  readonly #compactRevision: number;

  constructor(compactRevision: number) {
    this.#compactRevision = compactRevision;
  }

  addNamespace(change: KeyspaceEntry): void {
    const object = change.isTombstone ? undefined : readObject(valueOfChange(change));
    if (!change.isTombstone && object?.isInDeletion !== true) {
      this.alive = { uid: object?.uid, createRevision: change.head.createRevision };
      this.#open = undefined;
      return;
    }
    this.#open ??= this.#begin(change.modRevision);
    if (!change.isTombstone) return;
    this.addDeleted(change);
    this.#open = undefined;
  }

  addDeleted({ modRevision }: KeyspaceEntry): void {
    if (this.#open === undefined) return;
    this.#open.keyCount += 1;
    this.#open.lastRevision = modRevision;
  }

  #begin(revision: number): Deletion {
    const deletion = { firstRevision: revision, lastRevision: revision, keyCount: 0, sampleKeys: [] };
    const termination = { deletion, uid: this.alive?.uid, obstacle: this.#obstacleAt(revision) };
    this.terminations = [...this.terminations, termination].slice(-MAX_TERMINATIONS);
    this.alive = undefined;
    return deletion;
  }

  #obstacleAt(revision: number): Termination['obstacle'] {
    if (this.alive === undefined || revision <= this.#compactRevision) return 'compacted';
    return this.alive.uid === undefined ? 'unreadable' : undefined;
  }
}
