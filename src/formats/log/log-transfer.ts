import * as z from 'zod';
import { pieceSummary } from './log-piece.ts';

// A frame of the mesh has at most 1 MiB, so lists and pieces come in parts.

export const PIECES_PER_PART = 1000;
export const PIECE_PART_BYTES = 512 << 10;

const offset = z.int().nonnegative();

export const piecesRequest = z.object({ sinceMs: z.int().nonnegative().optional(), offset });
export const piecesAnswer = z.object({
  pieces: z.array(pieceSummary).max(PIECES_PER_PART),
  isLast: z.boolean(),
});

export const piecePartRequest = z.object({ piece: pieceSummary, offset });
/** One part of a piece, in base64. */
export const piecePartAnswer = z.object({
  content: z.string().max(4 * Math.ceil(PIECE_PART_BYTES / 3)),
  isLast: z.boolean(),
});
