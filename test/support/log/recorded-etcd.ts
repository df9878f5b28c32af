import { join } from 'node:path';
import { Readable } from 'node:stream';
import { digestOf, encodeBlock, type LogEntry } from '../../../src/backup/pieces/log-block.ts';
import type { LogSource, Piece } from '../../../src/backup/pieces/log-source.ts';
import { encodeHeader, extendedBy, type PieceExtent } from '../../../src/backup/pieces/piece-file.ts';
import type { MemberStatus } from '../../../src/etcd/client/grpc-calls/maintenance.ts';
import { copyRequests } from '../../../src/etcd/wal/read/copy-requests.ts';

export type Look = Pick<MemberStatus, 'raftAppliedIndex' | 'revision'> & { readonly atMs: number };

/** Returns the log of a single member at rest as one piece, with a block for each look. */
export async function pieceOfLog(
  { dataDir, clusterId }: { readonly dataDir: string; readonly clusterId: string },
  looks: readonly Look[],
  alter: (entry: LogEntry) => LogEntry = (entry) => entry,
): Promise<Piece> {
  const all: LogEntry[] = [];
  await copyRequests(
    { directory: join(dataDir, 'member', 'wal'), afterIndex: 0 },
    ({ position, payload }) => {
      all.push(alter({ index: position, term: 2, request: payload && Buffer.from(payload) }));
    },
    new AbortController().signal,
  );
  const parts = [encodeHeader({ version: 1, clusterId, agent: 'host-a' })];
  let extent: PieceExtent | undefined;
  for (const { raftAppliedIndex, revision, atMs } of looks) {
    const afterIndex = extent?.lastIndex ?? 0;
    const entries = all.slice(afterIndex, raftAppliedIndex);
    if (entries.length === 0) continue;
    const previous = all[afterIndex - 1];
    const mark = { afterMs: extent?.lastMs, atMs, revisionAtMost: revision };
    const block = encodeBlock(entries, { ...mark, previousDigest: previous && digestOf(previous) });
    extent = extendedBy(extent, block);
    parts.push(block.bytes);
  }
  if (extent === undefined) throw new Error('the looks found no entry');
  const summary = { ...extent, name: 'all', clusterId, sizeBytes: Buffer.concat(parts).length };
  const source: LogSource = {
    name: 'memory',
    list: () => Promise.resolve([summary]),
    read: () => Readable.from(parts),
  };
  return { ...summary, source };
}
