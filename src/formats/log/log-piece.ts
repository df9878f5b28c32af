import * as z from 'zod';
import { requestLink } from '../cluster/history.ts';
import { agentName, etcdId, sha256Hex, sizeBytes, versionText } from '../fields/identifiers.ts';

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

/** The exact state of the live member after an entry. A replay must have the same. */
const checkpoint = z.object({ index, revision: index, authRevision: index.optional() });
export type Checkpoint = z.infer<typeof checkpoint>;

/** What the agent recorded beside the entries of a block. Blocks of release 0.2.0 have no note. */
export const blockNote = z.object({
  /** The link of the entry before the block. */
  link: requestLink.optional(),
  checkpoints: z.array(checkpoint).max(64),
  etcdVersion: versionText.optional(),
  /** The earlier blocks have all writes that were acknowledged before this time. */
  completeBeforeMs: timeMs.optional(),
  /** Like `completeBeforeMs`, for the blocks up to and including this one. */
  completeMs: timeMs.optional(),
  /** The times that the clock of the agent showed twice. */
  repeated: z
    .array(z.object({ fromMs: timeMs, toMs: timeMs }))
    .max(8)
    .optional(),
  /** The last entry so far at which a replay is likely to differ. */
  doubtedIndex: index.optional(),
});
export type BlockNote = z.infer<typeof blockNote>;
