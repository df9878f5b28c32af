import { Readable } from 'node:stream';
import { digestOf, encodeBlock, type LogEntry } from '../../../src/backup/pieces/log-block.ts';
import type { Piece } from '../../../src/backup/pieces/log-source.ts';
import { encodeHeader, extendedBy, type PieceExtent } from '../../../src/backup/pieces/piece-file.ts';

export const CLUSTER_ID = 'cdf818194e3a8c32';

export function sampleEntry(index: number, history = 'a'): LogEntry {
  return { index, term: 2, request: index % 7 === 0 ? undefined : Buffer.from(`${history}${index}`) };
}

interface SamplePiece {
  readonly history?: string;
  readonly blockEntries?: number;
  /** As if etcd had not answered at the looks. */
  readonly lacksRevision?: boolean;
  /** Changes the stored bytes. */
  readonly alter?: (bytes: Buffer) => Buffer;
}

/** A piece in memory. Entry N was committed at second N, and makes revision N. */
export function samplePiece(firstIndex: number, lastIndex: number, options: SamplePiece = {}): Piece {
  const { history, blockEntries = 3, alter = (bytes: Buffer): Buffer => bytes } = options;
  const parts = [encodeHeader({ version: 1, clusterId: CLUSTER_ID, agent: 'h1' })];
  let extent: PieceExtent | undefined;
  for (let first = firstIndex; first <= lastIndex; first += blockEntries) {
    const last = Math.min(lastIndex, first + blockEntries - 1);
    const entries = Array.from({ length: last - first + 1 }, (_, n) => sampleEntry(first + n, history));
    const previousDigest = digestOf(sampleEntry(first - 1, history));
    const mark = {
      afterMs: (first - 1) * 1000,
      atMs: last * 1000,
      revisionAtMost: options.lacksRevision ? undefined : last,
    };
    const block = encodeBlock(entries, { ...mark, previousDigest });
    extent = extendedBy(extent, block);
    parts.push(block.bytes);
  }
  const bytes = alter(Buffer.concat(parts));
  const chunks = Array.from({ length: Math.ceil(bytes.length / 37) }, (_, n) =>
    bytes.subarray(n * 37, (n + 1) * 37),
  );
  const source = { name: 'memory', list: () => Promise.resolve([]), read: () => Readable.from(chunks) };
  const name = `${firstIndex}-${lastIndex}`;
  return { firstIndex, lastIndex, ...extent, name, clusterId: CLUSTER_ID, sizeBytes: bytes.length, source };
}
