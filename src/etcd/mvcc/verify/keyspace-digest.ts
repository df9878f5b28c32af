import type { Crc32c } from '../../../base/encodings/crc32c.ts';
import type { Findings } from '../../bbolt/finding.ts';
import type { TreePage } from '../../bbolt/tree-page.ts';
import type { CompactionState } from '../buckets/compaction-state.ts';
import type { RevisionKey } from '../buckets/revision-key.ts';
import { changeNameAt, keyRangeOf, keyValueAt, EMPTY_CHANGE } from '../changes/change-name.ts';
import type { KeyValueHead } from '../changes/key-value.ts';
import type { Superseded } from './superseded.ts';

/** The HashKV value that etcd members compare. */
export interface HashKv {
  readonly hash: number;
  /** The last revision in the hash. */
  readonly revision: number;
  /** Up to this revision, the hash contains only changes that no later change superseded. */
  readonly compactRevision: number;
}

export interface DigestOptions {
  readonly crc: Crc32c;
  /** Ignores later changes. */
  readonly revision: number;
  readonly compaction: CompactionState;
  readonly superseded: Superseded;
  /**
   * False when the database has no live key: etcd then includes superseded changes
   * (server/storage/mvcc/hash.go, `len(h.keep) > 0`).
   */
  readonly excludeSuperseded: boolean;
  readonly findings: Findings;
}

/**
 * Computes HashKV and counts live keys and changes from the leaves of the bucket `key`, in key
 * order.
 *
 * HashKV is the same as in etcd 3.4 to 3.7 (server/storage/mvcc/hash.go), with one difference
 * between releases: a tombstone at the compacted revision. Up to 3.4.33 and 3.5.15, etcd removes it
 * from the file. Later releases keep it, but exclude it from the hash.
 *
 * Counts live keys without storing them. Up to the compacted revision, the file contains only the
 * newest change of each live key. After it, version 1 means a new key, and a tombstone means a
 * deleted key. etcd writes no tombstone for a missing key.
 */
export class KeyspaceDigest {
  readonly #options: DigestOptions;
  #liveKeys = 0;
  #changes = 0;
  #tombstones = 0;
  #excluded = 0;

  constructor(options: DigestOptions) {
    this.#options = options;
    options.crc.update(Buffer.from('key'));
  }

  get liveKeys(): number {
    return this.#liveKeys;
  }

  get changes(): number {
    return this.#changes;
  }

  get tombstones(): number {
    return this.#tombstones;
  }

  /** The number of superseded changes that the hash excludes. */
  get excluded(): number {
    return this.#excluded;
  }

  addLeaf(leaf: TreePage): void {
    const { bytes, count } = leaf;
    // Hashes contiguous bytes in one call.
    let [from, until] = [0, 0];
    for (let index = 0; index < count; index += 1) {
      if (!this.#countChange(leaf, index)) continue;
      const start = leaf.keyStart(index);
      if (start !== until) {
        if (until > from) this.#options.crc.update(bytes.subarray(from, until));
        from = start;
      }
      until = leaf.valueStart(index) + leaf.valueBytes(index);
    }
    if (until > from) this.#options.crc.update(bytes.subarray(from, until));
  }

  /** Returns the hash. Call it once, after the last leaf. */
  finish(): HashKv {
    const { crc, revision, compaction } = this.#options;
    return { hash: crc.finish(), revision, compactRevision: compaction.compactRevision };
  }

  /** Counts one change, and reports whether the hash includes it. */
  #countChange(leaf: TreePage, index: number): boolean {
    const name = changeNameAt(leaf, index);
    const head = keyValueAt(leaf, index);
    if (name === undefined || head === undefined) {
      this.#note(leaf, index, name === undefined ? 'is not a revision' : 'contains no key-value');
      return false;
    }
    if (name.main > this.#options.revision) return false;
    this.#changes += 1;
    if (name.isTombstone) this.#tombstones += 1;
    else if (head.modRevision !== name.main && head !== EMPTY_CHANGE) {
      this.#note(leaf, index, `contains a key-value of revision ${head.modRevision}`);
    }
    if (name.main <= this.#options.compaction.compactRevision) return this.#countKept(leaf, name, head);
    this.#countNew(name, head);
    return true;
  }

  /** Counts a change after the compacted revision. The hash includes all of them. */
  #countNew({ isTombstone }: RevisionKey, { version }: KeyValueHead): void {
    if (isTombstone) this.#liveKeys -= 1;
    else if (version === 1) this.#liveKeys += 1;
  }

  #countKept(leaf: TreePage, { main, isTombstone }: RevisionKey, head: KeyValueHead): boolean {
    const { compaction, superseded, excludeSuperseded } = this.#options;
    const key = keyRangeOf(leaf, head);
    const isNewest = !isTombstone && superseded.beforeCompaction.get(key) <= main;
    if (isNewest && head !== EMPTY_CHANGE) this.#liveKeys += 1;
    const isKept = isNewest && superseded.afterCompaction.get(key) < 0;
    if (isKept) return true;
    this.#excluded += 1;
    return !excludeSuperseded && !(isTombstone && main === compaction.compactRevision);
  }

  #note(leaf: TreePage, index: number, found: string): void {
    const name = leaf.key(index).toString('hex', 0, 20);
    this.#options.findings.add('entry', leaf.id, `element ${index} (${name}) of the bucket "key" ${found}`);
  }
}
