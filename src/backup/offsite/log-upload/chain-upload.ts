import { isDeepStrictEqual } from 'node:util';
import type { ChainId } from '../../../formats/log/log-piece.ts';
import type { StoredFacts } from '../../../formats/offsite/log-upload.ts';
import type { Hole } from '../../archive/find-hole.ts';
import type { LogArchive } from '../../archive/log-archive.ts';
import { isWrite } from '../../pieces/entry-kinds.ts';
import { entriesOf, type LogBlock } from '../../pieces/log-block.ts';
import type { Withheld } from './log-upload-state.ts';
import { endOf, gapsOf, mergeFacts } from './stored-facts.ts';

/** What this host has of one chain, and what the store has. */
export class ChainUpload {
  readonly chain: ChainId;
  /** The index of the last entry in the pieces of this host. */
  lastIndex = 0;
  facts: StoredFacts = { ranges: [] };
  /** Whether this host has looked for pieces in the store, for a base, and for a fork. */
  readonly hasLooked = { forPieces: false, forBase: false, forFork: false };
  /** Since when this host has had something that the store lacks, while the store got nothing. */
  waitingSinceMs: number | undefined;
  completeAtMs: number | undefined;
  hasFailedBase = false;
  /** The last result of `findMemberWithheld`: why the log must stay on this host, if it must. */
  verdict: { readonly withheld: Withheld | undefined; readonly atMs: number } | undefined;
  readonly #archive: Pick<LogArchive, 'blocksAfter'>;
  /** The entries from the end of the store up to this index were read, and none is a write. */
  #quietIndex = 0;
  /** The last entry that was found to need an upload: a write, or the first after a gap. */
  #wantedIndex = 0;
  /** The gaps in the store that this host cannot fill, by the index of the entry before each. */
  readonly #unfillable = new Set<number>();

  constructor(chain: ChainId, archive: Pick<LogArchive, 'blocksAfter'>) {
    this.chain = chain;
    this.#archive = archive;
  }

  /** The index up to which the store has all recent writes. Earlier gaps do not count. */
  get safeIndex(): number {
    return Math.max(endOf(this.facts), this.#quietIndex);
  }

  /** Whether the member's log still is this chain. It notices a wipe also without origins. */
  isContinuedBy({ clusterId, origin }: ChainId, lastIndex: number): boolean {
    return clusterId === this.chain.clusterId && origin === this.chain.origin && lastIndex >= this.lastIndex;
  }

  /** Adds facts about the store. Returns whether it has more entries than this host knew. */
  learn(facts: StoredFacts): boolean {
    const { ranges } = this.facts;
    this.facts = mergeFacts(this.facts, facts);
    const hasMore = !isDeepStrictEqual(ranges, this.facts.ranges);
    if (hasMore) this.waitingSinceMs = undefined;
    return hasMore;
  }

  /** Returns the oldest entries that this host can add to the store. Reads nothing while the cluster is idle. */
  async findLack(signal: AbortSignal): Promise<Hole | undefined> {
    for (const gap of gapsOf(this.facts)) {
      if (this.#unfillable.has(gap.afterIndex) || this.lastIndex <= gap.afterIndex) continue;
      const block = await this.firstBlockAfter(gap.afterIndex, signal);
      if (block !== undefined && block.firstIndex < gap.beforeIndex) return gap;
      this.#unfillable.add(gap.afterIndex);
    }
    if (this.#wantedIndex <= this.safeIndex && this.lastIndex > this.safeIndex) await this.#findWrite(signal);
    const afterIndex = endOf(this.facts);
    return this.#wantedIndex > this.safeIndex ? { afterIndex, beforeIndex: Infinity } : undefined;
  }

  /** Stops the attempts to fill a gap, because this host may not upload what it has for it. */
  giveUp({ afterIndex, beforeIndex }: Hole): void {
    if (beforeIndex !== Infinity) this.#unfillable.add(afterIndex);
  }

  async firstBlockAfter(index: number, signal: AbortSignal): Promise<LogBlock | undefined> {
    for await (const block of this.#archive.blocksAfter(this.chain, index, signal)) return block;
    return undefined;
  }

  async #findWrite(signal: AbortSignal): Promise<void> {
    for await (const block of this.#archive.blocksAfter(this.chain, this.safeIndex, signal)) {
      const { safeIndex } = this;
      // Any entry after a gap needs an upload, because the missed entries can have been writes.
      const followsGap = safeIndex > 0 && block.firstIndex > safeIndex + 1;
      const wanted = entriesOf(block).find(
        (entry) => entry.index > safeIndex && (followsGap || isWrite(entry)),
      );
      if (wanted !== undefined) {
        this.#wantedIndex = wanted.index;
        return;
      }
      this.#quietIndex = block.lastIndex;
    }
  }
}
