import { MAX_LOOK_DISTANCE_MS } from '../../pieces/coverage.ts';
import { entriesOf, type LogBlock } from '../../pieces/log-block.ts';
import { hasPassword } from '../../pieces/entry-kinds.ts';

/** Limits an uploaded piece, and so the memory to write or read it. One block can be larger. */
export const MAX_PIECE_BYTES = 4 << 20;

interface Limits {
  /** The upload ends before this entry, because the store already has it. */
  readonly beforeIndex: number;
  readonly isEncrypted: boolean;
}

/** Returns the first blocks that can be one piece, and whether further ones wait. */
export async function collectBlocks(
  source: AsyncIterable<LogBlock>,
  { beforeIndex, isEncrypted }: Limits,
): Promise<{ readonly blocks: readonly LogBlock[]; readonly hasMore: boolean }> {
  const blocks: LogBlock[] = [];
  let sizeBytes = 0;
  for await (const block of source) {
    if (block.firstIndex >= beforeIndex) break;
    // Blocks with a password need encryption. They can remain from etcd 3.4 after an upgrade.
    if (!isEncrypted && entriesOf(block).some(hasPassword)) continue;
    const last = blocks.at(-1);
    sizeBytes += block.bytes.length;
    if (last !== undefined && (sizeBytes > MAX_PIECE_BYTES || !continues(last, block)))
      return { blocks, hasMore: true };
    blocks.push(block);
  }
  return { blocks, hasMore: false };
}

/** Whether a block may follow another in one piece. A summary promises no gap and no pause. */
function continues(last: LogBlock, { firstIndex, previousDigest, afterMs, atMs }: LogBlock): boolean {
  if (firstIndex !== last.lastIndex + 1 || (previousDigest ?? last.lastDigest) !== last.lastDigest)
    return false;
  if (last.atMs === undefined) return true;
  if (afterMs === undefined || atMs === undefined) return false;
  return atMs >= last.atMs && atMs - afterMs <= MAX_LOOK_DISTANCE_MS;
}
