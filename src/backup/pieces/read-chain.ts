import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { BlockNote } from '../../formats/log/log-piece.ts';
import { withoutDisputedRevisions } from './disputed-pieces.ts';
import {
  areInConflict,
  damagedLog,
  digestOf,
  entriesOf,
  linkAfter,
  type BlockMark,
  type LogBlock,
  type LogEntry,
} from './log-block.ts';
import type { LogSource, Piece } from './log-source.ts';
import { readPiece } from './piece-file.ts';

/** Consecutive entries from one block. The mark belongs to the last of them. */
export interface EntryRun extends BlockMark {
  readonly entries: readonly LogEntry[];
  /** The note of the whole block. */
  readonly note?: BlockNote | undefined;
  /** The link of the last entry. */
  readonly link?: string | undefined;
  /** The agent whose clock gave the times. */
  readonly clock: string;
}

export interface IndexRange {
  readonly afterIndex: number;
  /** The link of the entry `afterIndex`. Pieces with another one are not used. */
  readonly link?: string | undefined;
  readonly lastIndex: number;
}

/** The last entry that a read of a chain has returned. */
interface Position {
  index: number;
  /** The digest of the entry at `index`. Unknown before the first block is read. */
  digest: string | undefined;
  link: string | undefined;
}

/**
 * Reads entries of one chain, without a gap. If a piece is damaged, gone or from another history, it
 * continues with another piece that has the next entry. Keeps one block in memory.
 *
 * @throws {AgentError} `LOG_GAP` if no piece has an entry. See `gapIn` and `isUnread`.
 */
export async function* readChain(
  pieces: readonly Piece[],
  { afterIndex, link, lastIndex }: IndexRange,
  signal: AbortSignal,
): AsyncGenerator<EntryRun> {
  const position: Position = { index: afterIndex, digest: undefined, link };
  const problems: string[] = [];
  let unreadIndex = 0;
  let usable = pieces.filter((piece) => piece.lastIndex > afterIndex && piece.firstIndex <= lastIndex);
  for (let route = piecesToRead(usable, afterIndex, lastIndex); position.index < lastIndex;) {
    if (route.length === 0) throw gapAfter(position, problems, unreadIndex > position.index);
    announce(route, signal);
    for (const piece of route) {
      try {
        yield* readFrom(piece, position, lastIndex, signal);
      } catch (error) {
        signal.throwIfAborted();
        problems.push(`${piece.source.name}, ${piece.name}: ${asAgentError(error).message}`);
        if (isUnread(error)) unreadIndex = Math.max(unreadIndex, piece.lastIndex);
        usable = usable.filter((other) => other !== piece);
        break;
      }
    }
    route = piecesToRead(usable, position.index, lastIndex);
  }
}

/** Returns the pieces to read for a range of entries, in order, up to the first gap. */
function piecesToRead(pieces: readonly Piece[], afterIndex: number, lastIndex: number): Piece[] {
  // A piece that is listed twice has the rank of its first place.
  const ranks = new Map([...new Set(pieces)].map((piece, rank) => [piece, rank]));
  const waiting = pieces.toSorted((a, b) => b.firstIndex - a.firstIndex);
  const route: Piece[] = [];
  let begun: Piece[] = [];
  for (let index = afterIndex; index < lastIndex;) {
    while ((waiting.at(-1)?.firstIndex ?? Infinity) <= index + 1) begun.push(...waiting.splice(-1));
    const reached = index;
    begun = begun.filter((piece) => piece.lastIndex > reached);
    const [best] = begun.sort((a, b) => (ranks.get(a) ?? 0) - (ranks.get(b) ?? 0));
    if (best === undefined) break;
    route.push(best);
    index = best.lastIndex;
  }
  return route;
}

function announce(route: readonly Piece[], signal: AbortSignal): void {
  for (const source of new Set<LogSource>(route.map((piece) => piece.source))) {
    source.readAhead?.(
      route.filter((piece) => piece.source === source),
      signal,
    );
  }
}

async function* readFrom(
  piece: Piece,
  position: Position,
  lastIndex: number,
  signal: AbortSignal,
): AsyncGenerator<EntryRun> {
  const endIndex = Math.min(lastIndex, piece.lastIndex);
  for await (const { header, block } of readPiece(piece.source.read(piece, signal))) {
    // The origin is not compared, because a chain gets a new one when it turns out to be a fork.
    if (header.clusterId !== piece.clusterId) throw damagedLog(`it belongs to cluster ${header.clusterId}`);
    if (block.lastIndex <= position.index) continue;
    if (block.firstIndex > position.index + 1) throw damagedLog(`it begins with entry ${block.firstIndex}`);
    const all = entriesOf(block);
    const skipped = position.index + 1 - block.firstIndex;
    const linkBefore = requireSameHistory(position, block, all.slice(0, skipped));
    const entries = all.slice(skipped, endIndex + 1 - block.firstIndex);
    const last = entries.at(-1);
    if (last === undefined) return;
    const { afterMs, atMs, revisionAtMost, note } = withoutDisputedRevisions(block, header.agent, piece);
    const link = linkAfter(linkBefore, entries);
    Object.assign(position, { index: last.index, digest: digestOf(last), link });
    const mark = last.index === block.lastIndex ? { atMs, revisionAtMost } : {};
    yield { entries, afterMs, note, link, clock: header.agent, ...mark };
    if (last.index === endIndex) return;
  }
  throw damagedLog(`it ends before entry ${position.index + 1}`);
}

/** Returns the link at the position. `skipped` are the entries of the block up to there. */
function requireSameHistory(
  position: Position,
  block: LogBlock,
  skipped: readonly LogEntry[],
): string | undefined {
  const previous = skipped.at(-1);
  const digest = previous === undefined ? block.previousDigest : digestOf(previous);
  const link = linkAfter(block.note?.link, skipped);
  if (areInConflict(digest, position.digest) || areInConflict(link, position.link))
    throw damagedLog(`its entry ${position.index} ${OTHER_HISTORY}`);
  return link ?? position.link;
}

/** Whether an error says nothing about a file itself, so that a later attempt can still read it. */
export function isUnread(error: unknown): boolean {
  const { code, details } = asAgentError(error);
  return (
    details['isUnread'] === true ||
    /^(REMOTE_(?!FILE_)|PEER_|TRANSFER_|TIMED_OUT|FILE_|DIRECTORY_UNRESPONSIVE)/.test(code)
  );
}

/**
 * Returns the last entry that `readChain` read before a gap. `isOtherStart` says that a piece has the
 * first entry, but not the link before it.
 */
export function gapIn({
  code,
  details,
}: AgentError): { lastIndex: number; isOtherStart: boolean } | undefined {
  const { lastIndex, isOtherStart } = details;
  if (code !== 'LOG_GAP' || typeof lastIndex !== 'string') return undefined;
  return { lastIndex: Number(lastIndex), isOtherStart: isOtherStart === true };
}

const MAX_PROBLEMS = 3;
const OTHER_HISTORY = 'is from another history';

function gapAfter(
  { index: lastIndex, digest }: Position,
  problems: readonly string[],
  isUnread: boolean,
): AgentError {
  const why = problems.length === 0 ? '' : `: ${problems.slice(-MAX_PROBLEMS).join('; ')}`;
  const isOtherStart = digest === undefined && problems.some((text) => text.endsWith(OTHER_HISTORY));
  return new AgentError('LOG_GAP', `no usable file of the log has entry ${lastIndex + 1}${why}`, {
    details: {
      lastIndex: `${lastIndex}`,
      ...(isOtherStart && { isOtherStart }),
      ...(isUnread && { isUnread }),
    },
  });
}
