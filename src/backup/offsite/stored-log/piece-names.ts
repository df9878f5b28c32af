import type { PieceSummary } from '../../../formats/log/log-piece.ts';

// The name of a piece in the store has its summary, and sorts by its end. So a list needs no request for each piece,
// and can begin at a time. Pure.

/** The prefix of all pieces. Earlier releases do not list it, and a lifecycle rule can use it. */
export const LOG_PREFIX = 'log/';

const DIRECTORY_MS = 10 * 60_000;
const NAME =
  /^log\/\d{8}T\d{4}Z\/(\d{13})_([0-9a-f]{16})_([0-9a-f]{64})?_(\d{1,15})-(\d{1,15})_(\d{0,13})-(\d{0,13})-(e?)_(\d{0,15})_[0-9a-f]{8}$/;

/** What the name of a piece in the store claims about the piece. */
export interface NamedPiece extends Omit<PieceSummary, 'sizeBytes'> {
  /** The time of the piece's last mark, or of its upload if it has no mark. */
  readonly endMs: number;
}

/** Returns a piece's name. `random` has 8 hex digits, so that nobody can take the name first. */
export function pieceNameOf(piece: Omit<NamedPiece, 'name'>, random: string): string {
  const { endMs, clusterId, origin, firstIndex, lastIndex, afterMs, firstMs, lastMs, revisionAtMost } = piece;
  const times = [afterMs, firstMs, lastMs === undefined ? '' : 'e'].join('-');
  const parts = [clusterId, origin, `${firstIndex}-${lastIndex}`, times, revisionAtMost, random];
  return [startOfNames(lastMs ?? endMs), ...parts].join('_');
}

/** Returns a text that sorts before the names of all pieces that end at this time or later. */
export function startOfNames(endMs: number): string {
  const ms = Math.max(0, Math.floor(endMs));
  const minute = new Date(ms - (ms % DIRECTORY_MS)).toISOString().slice(0, 16).replace(/[-:]/g, '');
  return `${LOG_PREFIX}${minute}Z/${`${ms}`.padStart(13, '0')}`;
}

/** Returns what the name of a piece claims, or `undefined` if this release makes no such name. */
export function parsePieceName(name: string): NamedPiece | undefined {
  const match = NAME.exec(name);
  if (match === null) return undefined;
  const [, end, clusterId = '', origin, first, last, after, firstMark, isMarked, revision] = match;
  const [endMs, firstIndex, lastIndex] = [Number(end), Number(first), Number(last)];
  if (firstIndex < 1 || lastIndex < firstIndex || !name.startsWith(startOfNames(endMs))) return undefined;
  const [afterMs, firstMs, revisionAtMost] = [after, firstMark, revision].map((text) =>
    text === '' ? undefined : Number(text),
  );
  const lastMs = isMarked === '' ? undefined : endMs;
  return { name, endMs, clusterId, origin, firstIndex, lastIndex, afterMs, firstMs, lastMs, revisionAtMost };
}
