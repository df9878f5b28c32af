import { collect, mapInBatches } from '../../../base/tasks/batches.ts';
import type { PieceSummary } from '../../../formats/log/log-piece.ts';
import type { PieceSeal } from '../../../formats/offsite/log-upload.ts';
import { MAX_CLOCK_OFFSET_MS, type RemoteFile } from '../../stores/remote/remote-store.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';
import type { CopyTrust } from '../signatures/copy-trust.ts';
import { LOG_PREFIX, parsePieceName, startOfNames, type NamedPiece } from './piece-names.ts';
import { downloadPiece } from './sealed-piece.ts';

/** How many pieces a list downloads and checks at once. Each can have some MiB. */
const CHECKS_AT_ONCE = 6;

export interface StoredPiece extends NamedPiece, PieceSummary {
  /** When the piece was stored, by the clock of the store. */
  readonly storedAtMs: number;
}

export interface PieceList {
  readonly pieces: readonly StoredPiece[];
  /** The seals of the checked pieces, by name. These include both ends of each stretch. */
  readonly seals: ReadonlyMap<string, Pick<PieceSeal, 'by' | 'sinceIndex' | 'link'>>;
  /** Why each refused object is not listed as a piece, by its name. */
  readonly refused: ReadonlyMap<string, string>;
  /** The refused pieces whose bytes the store did not give. */
  readonly unread: readonly StoredPiece[];
}

export interface ListedTimes {
  /** The list leaves out the pieces that ended before this time. */
  readonly sinceMs?: number | undefined;
  /** The list can end some minutes after the first piece that reaches this time. */
  readonly untilMs?: number | undefined;
}

interface Selection extends ListedTimes {
  readonly isWanted?: (piece: StoredPiece) => boolean;
  /** Chooses more pieces to download and check. */
  readonly alsoCheck?: (listed: readonly StoredPiece[]) => Iterable<StoredPiece>;
}

/**
 * Lists the pieces in the store. Anybody who can write there can invent a name, and a day can have 86,400 pieces. So this
 * checks only those whose names could mislead: see `findDoubtful`. A read checks each piece.
 *
 * @throws {AgentError} The errors of `downloadPiece`.
 */
export async function listPieces(
  store: { readonly session: StoreSession; readonly trust: CopyTrust },
  selection: Selection,
): Promise<PieceList> {
  const seals = new Map<string, Pick<PieceSeal, 'by' | 'sinceIndex' | 'link'>>();
  const refused = new Map<string, string>();
  const scanned = await scanNames(store.session, selection, refused);
  const unread: StoredPiece[] = [];
  const check = async (piece: StoredPiece): Promise<boolean> => {
    const found = await downloadPiece(store, piece);
    if ('problem' in found) refused.set(piece.name, found.problem);
    else
      seals.set(piece.name, { by: found.seal.by, sinceIndex: found.seal.sinceIndex, link: found.seal.link });
    if ('isUnread' in found) unread.push(piece);
    return !('problem' in found);
  };
  await collect(mapInBatches(selection.alsoCheck?.(scanned.pieces) ?? [], CHECKS_AT_ONCE, check));
  let pieces = scanned.pieces.filter(({ name }) => !refused.has(name));
  // Each pass checks more neighbours, so that many false pieces in a row need few passes.
  for (let reach = 0, isSettled = false; !isSettled; reach = 2 * reach + 1) {
    isSettled = true;
    const unchecked = findDoubtful(pieces, reach).filter(({ name }) => !seals.has(name));
    for await (const isGood of mapInBatches(unchecked, CHECKS_AT_ONCE, check)) isSettled &&= isGood;
    pieces = pieces.filter(({ name }) => !refused.has(name));
  }
  const { untilMs = Infinity, ...unlimited } = selection;
  // If a false name has ended the list early, list again without an end.
  if (scanned.isCut && pieces.every(({ endMs }) => endMs < untilMs))
    return await listPieces(store, unlimited);
  return { pieces, seals, refused, unread };
}

async function scanNames(
  session: StoreSession,
  { sinceMs = 0, untilMs = Infinity, isWanted = () => true }: Selection,
  refused: Map<string, string>,
): Promise<{ readonly pieces: StoredPiece[]; readonly isCut: boolean }> {
  const pieces: StoredPiece[] = [];
  let stopMs = Infinity;
  for await (const file of session.scan(LOG_PREFIX, startOfNames(sinceMs))) {
    const piece = pieceOf(file);
    if (piece === undefined) refused.set(file.name, problemOf(file));
    else if (piece.endMs > stopMs) return { pieces, isCut: true };
    else if (piece.endMs >= sinceMs && isWanted(piece)) {
      pieces.push(piece);
      if (piece.endMs >= untilMs) stopMs = Math.min(stopMs, piece.endMs + MAX_CLOCK_OFFSET_MS);
    }
  }
  return { pieces, isCut: false };
}

function problemOf(file: RemoteFile): string {
  return file.problem ?? 'it does not have the name of a file of the log';
}

function pieceOf({ name, sizeBytes, storedAtMs, problem }: RemoteFile): StoredPiece | undefined {
  const named = problem === undefined ? parsePieceName(name) : undefined;
  // On Node 20, an object that begins with a spread needs three times the memory.
  return named && { sizeBytes, storedAtMs, ...named };
}

/**
 * Returns the pieces that do not fit exactly between two others of their chain, and `reach` more on each side. Each
 * other piece can at most fill a gap: it cannot move the end of the log, or claim the time of another piece.
 */
export function findDoubtful<P extends NamedPiece>(pieces: readonly P[], reach: number): P[] {
  const chainOf = ({ clusterId, origin = '' }: P): string => clusterId + origin;
  const sorted = pieces.toSorted((a, b) => {
    if (a.clusterId === b.clusterId && a.origin === b.origin) return a.firstIndex - b.firstIndex;
    return chainOf(a) < chainOf(b) ? -1 : 1;
  });
  const isDoubtful = new Uint8Array(sorted.length);
  for (let joint = 0; joint <= sorted.length; joint += 1) {
    if (!fits(sorted[joint - 1], sorted[joint]))
      isDoubtful.fill(1, Math.max(0, joint - 1 - reach), joint + 1 + reach);
  }
  return sorted.filter((_, place) => isDoubtful[place] === 1);
}

function fits(one: NamedPiece | undefined, next: NamedPiece | undefined): boolean {
  if (one === undefined || next === undefined) return false;
  const isSameChain = one.clusterId === next.clusterId && one.origin === next.origin;
  return (
    isSameChain &&
    next.firstIndex === one.lastIndex + 1 &&
    rises([one.lastMs, next.afterMs, next.firstMs, next.lastMs]) &&
    rises([one.revisionAtMost, next.revisionAtMost])
  );
}

function rises(values: readonly (number | undefined)[]): boolean {
  return values.every((value, place) => value !== undefined && value >= (values[place - 1] ?? 0));
}
