import { compareHistories } from '../../formats/cluster/history.ts';
import type { ChainId } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { logStartOf } from '../catalog/ranking/base-index.ts';
import { continuationOf, holeText, withinReadLimit } from './find-hole.ts';
import type { StoredPieces } from './stored-pieces.ts';

/**
 * Returns a sentence if a piece that this host needs after its last base is cut or changed.
 * `describeLog` finds one that is missing.
 *
 * @param readsPieces - Otherwise only compares their sizes.
 */
export async function findDamagedPiece(
  stored: StoredPieces,
  {
    chain,
    base,
    readsPieces,
  }: { readonly chain: ChainId; readonly base: SnapshotManifest; readonly readsPieces: boolean },
  signal: AbortSignal,
): Promise<string | undefined> {
  const { afterIndex } = logStartOf(base);
  const needed = (await stored.list())
    .filter((piece) => compareHistories(piece, chain) !== 'other' && piece.lastIndex > afterIndex)
    .sort((a, b) => a.firstIndex - b.firstIndex);
  const toRead = new Set(readsPieces ? withinReadLimit(needed) : []);
  for (const [place, piece] of needed.entries()) {
    if (!toRead.has(piece) && (await stored.hasSizeOf(piece))) continue;
    let lastIndex = 0;
    for await (const block of stored.blocksOf(piece, signal)) lastIndex = block.lastIndex;
    if (lastIndex < piece.lastIndex)
      return holeText(
        continuationOf(base, needed.slice(0, place)),
        `a file of the log in ${stored.directory} is damaged`,
      );
  }
  return undefined;
}
