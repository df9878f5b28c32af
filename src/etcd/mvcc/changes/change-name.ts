import type { TreePage } from '../../bbolt/tree-page.ts';
import { parseRevisionKey, type RevisionKey } from '../buckets/revision-key.ts';
import type { KeyBytes } from './key-table.ts';
import { parseKeyValue, type KeyValueHead } from './key-value.ts';

/**
 * Parses the revision of an element in a leaf of the bucket `key`. Returns `undefined` for an
 * invalid one.
 */
export function changeNameAt(leaf: TreePage, index: number): RevisionKey | undefined {
  return parseRevisionKey(leaf.bytes, leaf.keyStart(index), leaf.keyBytes(index));
}

/**
 * An empty change. The restore tool writes it for `--bump-revision`
 * (etcdutl/snapshot/v3_snapshot.go, unsafeBumpBucketsRevision).
 */
export const EMPTY_CHANGE: KeyValueHead = {
  keyStart: 0,
  keyEnd: 0,
  valueStart: 0,
  valueEnd: 0,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  lease: 0n,
};

/** Parses the key-value of an element. Returns `undefined` for an invalid one. */
export function keyValueAt(leaf: TreePage, index: number): KeyValueHead | undefined {
  const start = leaf.valueStart(index);
  const sizeBytes = leaf.valueBytes(index);
  return sizeBytes === 0 ? EMPTY_CHANGE : parseKeyValue(leaf.bytes, start, start + sizeBytes);
}

export function keyRangeOf({ bytes }: TreePage, head: KeyValueHead): KeyBytes {
  return { bytes, start: head.keyStart, end: head.keyEnd };
}
