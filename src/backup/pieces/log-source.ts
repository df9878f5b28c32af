import type { MemberDispute } from '../../formats/cluster/member-agreement.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';

/** A place that has pieces of the log: this host, a peer, or the off-site store. */
export interface LogSource {
  /** For messages: the name of an agent, or the location of the store. */
  readonly name: string;

  /**
   * Returns the pieces of all chains, in any order.
   *
   * @param options - `sinceMs`: the source may leave out pieces that ended before this time.
   */
  list(options: { readonly sinceMs?: number | undefined }, signal: AbortSignal): Promise<PieceSummary[]>;

  /**
   * Reads a listed piece, in the format of `readPiece`. A piece that is still open can have grown.
   * A source yields no byte that it has not authenticated.
   */
  read(piece: PieceSummary, signal: AbortSignal): AsyncIterable<Uint8Array>;

  /** Announces the pieces that will be read next, in order. A slow source can fetch a few ahead. */
  readAhead?(pieces: readonly PieceSummary[], signal: AbortSignal): void;
}

/** A piece, and where to read it. Where several pieces have an entry, the earlier one in a list is preferred. */
export interface Piece extends PieceSummary {
  readonly source: LogSource;
  /** The disputes that can apply to the revisions in it. Only its header tells whose they are. */
  readonly disputes?: readonly MemberDispute[];
}
