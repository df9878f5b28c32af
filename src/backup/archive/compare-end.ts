import { collect } from '../../base/tasks/batches.ts';
import { compareHistories, type CommittedEnd, type EndComparison } from '../../formats/cluster/history.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import { areInConflict } from '../pieces/log-block.ts';
import type { LogSource, Piece } from '../pieces/log-source.ts';
import { readChain } from '../pieces/read-chain.ts';
import type { LogArchive } from './log-archive.ts';
import { chainOf } from './piece-names.ts';
import { chainsIn } from './piece-retention.ts';

/** Returns the last entry of the newest chain of a source. @throws {AgentError} `LOG_GAP` */
export async function readEnd(source: LogSource, signal: AbortSignal): Promise<CommittedEnd | undefined> {
  const last = chainsIn(await source.list({}, signal))
    .at(-1)
    ?.at(-1);
  return last && (await readEndOf({ ...last, source }, signal));
}

/** Returns the last entry of a piece. @throws {AgentError} `LOG_GAP` */
export async function readEndOf(piece: Piece, signal: AbortSignal): Promise<CommittedEnd> {
  const { lastIndex } = piece;
  const [run] = await collect(readChain([piece], { afterIndex: lastIndex - 1, lastIndex }, signal));
  return endOfPiece(piece, run?.link);
}

export function endOfPiece(piece: PieceSummary, link: string | undefined): CommittedEnd {
  const { lastIndex, revisionAtMost: revision = lastIndex } = piece;
  return { ...chainOf(piece), lastIndex, link, revision };
}

/**
 * Tells whether the member's log has an entry that was committed before this call. `unknown`: it
 * lacks the entry, but it can be behind, or is now in another chain.
 */
export async function compareEnd(
  archive: LogArchive,
  end: CommittedEnd,
  signal: AbortSignal,
): Promise<EndComparison> {
  const has = async (): Promise<boolean> =>
    end.lastIndex <= (archive.state.lastIndex ?? 0) &&
    !areInConflict(end.link, await archive.linkAt(end.lastIndex, signal));
  if (await has()) return 'has';
  await archive.lookNow(signal);
  const { chain, isCurrent } = archive.state;
  if (await has()) return 'has';
  return isCurrent === true && chain !== undefined && compareHistories(chain, end) !== 'other'
    ? 'forked'
    : 'unknown';
}
