import type { PieceSummary } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { LogSource } from '../pieces/log-source.ts';
import { readPiece } from '../pieces/piece-file.ts';

/** The last piece lacks a checkpoint if etcd died right after its entries. */
const PIECES_READ = 3;

/**
 * Returns the highest revision that the log proves in the history of a snapshot, at least that of
 * the snapshot. It is a lower bound, so a source or piece that cannot be read is left out.
 */
export async function readLoggedRevision(
  source: LogSource,
  { clusterId, history, revision }: Pick<SnapshotManifest, 'clusterId' | 'history' | 'revision'>,
  signal: AbortSignal,
): Promise<number> {
  const origin = history?.origin;
  if (origin === undefined) return revision;
  const later = (await source.list({}, signal).catch(() => []))
    .filter((piece) => piece.clusterId === clusterId && piece.origin === origin)
    .filter(({ revisionAtMost = Infinity }) => revisionAtMost > revision)
    .sort((a, b) => b.lastIndex - a.lastIndex);
  for (const piece of later.slice(0, PIECES_READ)) {
    const found = await lastCheckpoint(source, piece, signal).catch(() => undefined);
    if (found !== undefined) return Math.max(found, revision);
  }
  return revision;
}

async function lastCheckpoint(
  source: LogSource,
  piece: PieceSummary,
  signal: AbortSignal,
): Promise<number | undefined> {
  let revision: number | undefined;
  for await (const { block } of readPiece(source.read(piece, signal)))
    revision = block.note?.checkpoints.at(-1)?.revision ?? revision;
  return revision;
}
