import type { Bucket } from '../../bbolt/bucket.ts';
import { leaves } from '../../bbolt/cursor.ts';
import type { TreePage } from '../../bbolt/tree-page.ts';
import type { CompactionState } from '../buckets/compaction-state.ts';
import type { RevisionKey } from '../buckets/revision-key.ts';
import { changeNameAt, keyRangeOf, keyValueAt } from '../changes/change-name.ts';
import { KeyTable } from '../changes/key-table.ts';
import type { KeyValueHead } from '../changes/key-value.ts';

/**
 * The keys whose older changes may still be in the file although a later change superseded them.
 */
export interface Superseded {
  /**
   * The newest change up to the compacted revision, for keys that changed after the last finished
   * compaction.
   */
  readonly beforeCompaction: KeyTable;
  /** Keys that changed after the compacted revision and existed before. */
  readonly afterCompaction: KeyTable;
}

/**
 * Reads the changes since the last finished compaction, and collects the keys with superseded
 * changes. Needs memory for each key that was overwritten or deleted since then, but not for new
 * keys.
 *
 * @param revision - Ignores later changes.
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function findSuperseded(keys: Bucket, compaction: CompactionState, revision: number): Superseded {
  const { compactRevision, finishedRevision } = compaction;
  const [beforeCompaction, afterCompaction] = [new KeyTable(), new KeyTable()];
  if (compactRevision < 0) return { beforeCompaction, afterCompaction };
  const from = Buffer.alloc(8);
  from.writeBigUInt64BE(BigInt(finishedRevision + 1));
  for (const leaf of leaves(keys, { from })) {
    for (let index = 0; index < leaf.count; index += 1) {
      const change = changeAt(leaf, index, finishedRevision);
      if (change === undefined) continue;
      const { main, head, isTombstone } = change;
      if (main > revision) return { beforeCompaction, afterCompaction };
      if (main <= compactRevision) beforeCompaction.set(keyRangeOf(leaf, head), main);
      // A key that was created later has no older changes.
      else if (isTombstone || head.createRevision <= compactRevision) {
        afterCompaction.set(keyRangeOf(leaf, head), main);
      }
    }
  }
  return { beforeCompaction, afterCompaction };
}

/** Returns `undefined` up to `finishedRevision`, and for damage, which the digest reports. */
function changeAt(
  leaf: TreePage,
  index: number,
  finishedRevision: number,
): (RevisionKey & { head: KeyValueHead }) | undefined {
  const name = changeNameAt(leaf, index);
  if (name === undefined || name.main <= finishedRevision) return undefined;
  const head = keyValueAt(leaf, index);
  return head && { ...name, head };
}
