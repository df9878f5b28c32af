import type { AgentError } from '../../../base/errors/agent-error.ts';
import { readValue, type Bucket } from '../../bbolt/bucket.ts';
import { leaves } from '../../bbolt/cursor.ts';
import type { TreePage } from '../../bbolt/tree-page.ts';
import { damagedKeyspace, shownBytes } from '../buckets/damaged-keyspace.ts';
import { revisionKeyOf, subRevisionAt } from '../buckets/revision-key.ts';
import { changeNameAt, keyValueAt } from './change-name.ts';
import { parseKeyValue, type KeyValueHead } from './key-value.ts';

/** Identifies a change: its revision, and its position in the transaction of that revision. */
export interface ChangePlace {
  readonly modRevision: number;
  readonly sub: number;
}

/** A change of one key, from the bucket `key`. */
export interface KeyspaceEntry extends ChangePlace {
  readonly isTombstone: boolean;
  readonly head: KeyValueHead;
  /** The memory to which the offsets of `head` refer. */
  readonly bytes: Buffer;
}

interface History {
  /** Excludes later changes. */
  readonly lastRevision: number;
  /** Reads forwards from the page with this change. */
  readonly from?: ChangePlace;
  /** Reads from the newest change to the oldest. */
  readonly isBackwards?: boolean;
}

/**
 * Returns all changes in the file, grouped by page, so that the caller can pause between pages.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function* keyspacePages(bucket: Bucket, history: History): Generator<Iterable<KeyspaceEntry>> {
  const { lastRevision, from: first = { modRevision: 0, sub: 0 }, isBackwards = false } = history;
  const from = isBackwards ? revisionKeyOf(lastRevision + 1, 0) : revisionKeyOf(first.modRevision, first.sub);
  for (const page of leaves(bucket, { from, isBackwards })) {
    if (!isBackwards && page.count > 0 && nameAt(page, 0).modRevision > lastRevision) return;
    yield changesOf(page, lastRevision, isBackwards);
  }
}

/**
 * Reads one change.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED` when it is missing; `FILE_UNREADABLE`.
 */
export function readChange(bucket: Bucket, place: ChangePlace): KeyspaceEntry {
  const bytes = readValue(bucket, revisionKeyOf(place.modRevision, place.sub));
  if (bytes === undefined) throw damagedChange(place, 'is missing');
  const head = parseKeyValue(bytes);
  if (head === undefined) throw damagedChange(place, 'is not a key-value');
  return { modRevision: place.modRevision, sub: place.sub, isTombstone: false, head, bytes };
}

function* changesOf(page: TreePage, lastRevision: number, isBackwards: boolean): Generator<KeyspaceEntry> {
  const { count } = page;
  for (let step = 0; step < count; step += 1) {
    const index = isBackwards ? count - 1 - step : step;
    // A restore tool writes an empty change for `--bump-revision`.
    if (page.valueBytes(index) === 0) continue;
    const name = nameAt(page, index);
    if (name.modRevision <= lastRevision) yield changeAt(page, index, name);
  }
}

function changeAt(page: TreePage, index: number, name: Named): KeyspaceEntry {
  const head = keyValueAt(page, index);
  if (head === undefined) throw damagedChange(name, 'is not a key-value');
  if (!name.isTombstone && head.modRevision !== name.modRevision) {
    throw damagedChange(name, `contains revision ${head.modRevision}`);
  }
  const { modRevision, sub, isTombstone } = name;
  return { modRevision, sub, isTombstone, head, bytes: page.bytes };
}

type Named = ChangePlace & { readonly isTombstone: boolean };

function nameAt(page: TreePage, index: number): Named {
  const name = changeNameAt(page, index);
  const sub = name && subRevisionAt(page.bytes, page.keyStart(index));
  if (name !== undefined && sub !== undefined && sub <= Number.MAX_SAFE_INTEGER) {
    return { modRevision: name.main, sub, isTombstone: name.isTombstone };
  }
  throw damagedKeyspace(`${shownBytes(page.key(index))} in page ${page.id} is not a revision`);
}

function damagedChange({ modRevision, sub }: ChangePlace, found: string): AgentError {
  return damagedKeyspace(`change ${sub} of revision ${modRevision} ${found}`);
}
