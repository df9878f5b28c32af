import * as z from 'zod';
import { agentName, etcdId, sha256Hex, sizeBytes, versionText } from './identifiers.ts';

const index = z.int().nonnegative();
/** Milliseconds since 1970, by the clock of the agent that followed the log. */
const timeMs = z.int().nonnegative();

/** Which log a piece belongs to. Raft indices are the same on all members of one history. */
const chain = z.object({
  clusterId: etcdId,
  /** Tells apart the histories of one cluster ID, for example before and after a wipe. Missing if unknown. */
  origin: sha256Hex.optional(),
});
export type ChainId = z.infer<typeof chain>;

/** The first line of a piece. Blocks follow it: see `backup/pieces/log-block.ts`. */
export const pieceHeader = chain.extend({
  version: z.literal(1),
  /** The agent that followed the log. */
  agent: agentName,
  etcdVersion: versionText.optional(),
});
export type PieceHeader = z.infer<typeof pieceHeader>;

/** What a list says about a piece. Its entries have no gap, and only its first look can follow a pause. */
export const pieceSummary = chain.extend({
  /** Identifies the piece in its source. */
  name: z.string().max(512),
  firstIndex: index.min(1),
  lastIndex: index.min(1),
  /** The last time at which the log was known to end before `firstIndex`. */
  afterMs: timeMs.optional(),
  /** The time of the first mark. Missing, like `lastMs`, if the piece has no mark. */
  firstMs: timeMs.optional(),
  /** The last time at which the log was known to end at `lastIndex`. */
  lastMs: timeMs.optional(),
  /** The revision after `lastIndex` is at most this. */
  revisionAtMost: index.optional(),
  sizeBytes,
});
export type PieceSummary = z.infer<typeof pieceSummary>;
