import type { ChainId } from '../../formats/log/log-piece.ts';
import type { WindowCut } from '../../formats/log/log-status.ts';
import type { TimeRange } from '../pieces/coverage.ts';
import type { LogBlock } from '../pieces/log-block.ts';
import type { LogSource } from '../pieces/log-source.ts';
import type { RevisionTrail } from './revision-trail.ts';

/** How far this host has followed the log. Times are milliseconds since 1970. */
export interface ArchiveState {
  /** The chain of the member's log. Missing until the agent has read that log. */
  readonly chain?: ChainId | undefined;
  /** The index and the term of the last stored entry. Missing if the chain has no piece. */
  readonly lastIndex?: number | undefined;
  readonly lastTerm?: number | undefined;
  /** The last time at which the pieces had all entries that the member had committed. */
  readonly lookedAtMs?: number | undefined;
  /** Why the last look failed. Missing after a good look. */
  readonly problem?: string | undefined;
  /** True if `problem` is only a snapshot from the leader. The next entry ends it. */
  readonly awaitsEntry?: boolean | undefined;
  readonly etcdVersion?: string | undefined;
  /** Whether the last look found that the member's log continues `chain`. */
  readonly isContinued?: boolean | undefined;
  /** Whether the last look also found that the member has all entries of a cluster with quorum. */
  readonly isCurrent?: boolean | undefined;
  /** See `BlockNote`. */
  readonly doubtedIndex?: number | undefined;
  /** The last doubted entry after which this host has a base. The store then needs one too. */
  readonly renewedIndex?: number | undefined;
  /** Valid while the member is current. */
  readonly trail?: RevisionTrail | undefined;
  readonly cut?: WindowCut | undefined;
  readonly repeated?: readonly TimeRange[] | undefined;
}

/** Follows the log of this host's member, and stores its committed entries as pieces. */
export interface LogArchive {
  /** Lists and reads the pieces of this host, including the one that is being written. */
  readonly source: LogSource;
  readonly state: ArchiveState;

  /** Resolves after a look that began after this call. A failed look sets `state.problem`, and does not reject. */
  lookNow(signal: AbortSignal): Promise<void>;

  /** Asks for a new base at this entry or later, because a replay differs there. */
  doubt(index: number): void;
  /** Returns the link of an entry of the member's chain, if the pieces tell it. */
  linkAt(index: number, signal: AbortSignal): Promise<string | undefined>;
  /** Gives the member's chain another origin. */
  rename(origin: string): Promise<void>;
  /** Calls the listener after each block, when it is on the disk. Returns a function that removes the listener. */
  onAppended(listener: (chain: ChainId, block: LogBlock) => void): () => void;

  /**
   * Returns the stored blocks of a chain that end after `index`, the oldest first. The first one can also have earlier
   * entries. Where entries are missing or damaged, it continues with the next stored block: compare the indices.
   */
  blocksAfter(chain: ChainId, index: number, signal: AbortSignal): AsyncIterable<LogBlock>;
}
