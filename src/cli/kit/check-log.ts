import {
  continuationOf,
  holeText,
  withinReadLimit,
  type Continuation,
} from '../../backup/archive/find-hole.ts';
import { baseIndexOf, logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { chainsOf } from '../../backup/histories/group-files.ts';
import { openStoredLog, type StoredLog } from '../../backup/offsite/stored-log/stored-log.ts';
import { windowFor, type StoredWindow } from '../../backup/offsite/stored-log/stored-window.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { isUnread, readChain } from '../../backup/pieces/read-chain.ts';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { OpenKit } from './open-kit.ts';

/** What the log in the store adds to the newest copy. */
export interface CheckedLog {
  /** A recovery gives all writes up to this time. */
  readonly until: string;
  readonly pieceCount: number;
  /** How many pieces were checked only by their names. */
  readonly unreadCount: number;
}

/** The other usable copies tell which pieces are from another history. */
interface AmongCopies {
  readonly copy: SnapshotManifest;
  readonly copies: readonly SnapshotManifest[];
}

/**
 * Lists the pieces after a copy, and downloads and decrypts them.
 *
 * @throws {AgentError} `BACKUP_INCOMPLETE` with `details.until`, `IDENTITY_REJECTED`, and the errors of the store.
 */
export async function checkLogAfter(
  open: OpenKit,
  among: AmongCopies,
  readsAll: boolean,
): Promise<CheckedLog> {
  const { identities, signal } = open;
  const { copy } = among;
  const source = openStoredLog({ context: open, identities });
  try {
    const pieces = await listAfter(source, among, signal);
    const listed = continuationOf(
      copy,
      pieces,
      lastIndexIn(
        following(
          source.refusedPieces.map((piece) => ({ ...piece, sizeBytes: 0 })),
          among,
        ),
      ),
    );
    const lastIndex = Math.min(listed.lastIndex, lastIndexIn(readsAll ? pieces : withinReadLimit(pieces)));
    let readIndex = logStartOf(copy).afterIndex;
    try {
      for await (const { entries } of readChain(pieces, { ...logStartOf(copy), lastIndex }, signal))
        readIndex = entries.at(-1)?.index ?? readIndex;
    } catch (error) {
      signal.throwIfAborted();
      if (source.rejectedKey !== undefined) throw source.rejectedKey;
      if (isUnread(error)) throw new AgentError('SOURCE_UNREADABLE', messageOf(error));
      throw holeError(
        continuationOf(
          copy,
          pieces.filter((piece) => piece.lastIndex <= readIndex),
        ),
        messageOf(error),
      );
    }
    if (listed.holes.length > 0) throw holeError(listed, source.problems.at(-1));
    const unreadCount = pieces.filter(({ firstIndex }) => firstIndex > lastIndex).length;
    return { until: new Date(listed.untilMs).toISOString(), pieceCount: pieces.length, unreadCount };
  } finally {
    await source.close();
  }
}

async function listAfter(source: StoredLog, among: AmongCopies, signal: AbortSignal): Promise<Piece[]> {
  const list = async (times: StoredWindow): Promise<Piece[]> =>
    following(await source.list(times, signal), among).map((piece) => ({ ...piece, source }));
  const near = await list(windowFor({ by: 'now' }, [among.copy]));
  return continuationOf(among.copy, near).holes.length === 0 ? near : await list({});
}

/** Returns the pieces that come after the copy in its history. */
function following(pieces: readonly PieceSummary[], { copy, copies }: AmongCopies): PieceSummary[] {
  const own = chainsOf({ snapshots: copies, pieces }).find(({ snapshots }) => snapshots.includes(copy));
  const afterIndex = baseIndexOf(copy) ?? Infinity;
  return own?.pieces.filter(({ lastIndex }) => lastIndex > afterIndex) ?? [];
}

function lastIndexIn(pieces: readonly PieceSummary[]): number {
  return pieces.reduce((highest, { lastIndex }) => Math.max(highest, lastIndex), 0);
}

function holeError(reached: Continuation, problem: string | undefined): AgentError {
  const details = { until: new Date(reached.untilMs).toISOString() };
  return new AgentError(
    'BACKUP_INCOMPLETE',
    `${holeText(reached, problem)}. A recovery would lose all later writes`,
    { details },
  );
}
