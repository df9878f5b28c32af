import { join } from 'node:path';
import { Archive, type ArchiveOptions } from '../../../src/backup/archive/archive.ts';
import { StoredPieces } from '../../../src/backup/archive/stored-pieces.ts';
import type { LogEntry } from '../../../src/backup/pieces/log-block.ts';
import type { LogSource } from '../../../src/backup/pieces/log-source.ts';
import { readChain } from '../../../src/backup/pieces/read-chain.ts';
import { passNothing } from '../../../src/base/tasks/crash-point.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { connectEtcd, type EtcdClient } from '../../../src/etcd/client/client.ts';
import { databaseOf } from '../../../src/etcd/data-directory/paths.ts';
import type { PieceSummary } from '../../../src/formats/log/log-piece.ts';
import { REPLAY_JOBS } from '../../../src/host/temporary-etcd/drive-etcd.ts';
import { silentLog } from '../silent-log.ts';
import { until } from '../until.ts';

const { signal } = new AbortController();

export interface FollowedMember extends AsyncDisposable {
  readonly archive: Archive;
  readonly client: EtcdClient;
  look(): Promise<void>;
  /** Looks until the pieces have all that the member has applied. */
  catchUp(): Promise<void>;
  /** By their first index. */
  pieces(): Promise<PieceSummary[]>;
}

/** Opens an archive on the log of a member. It looks once at its start, and then only on request. */
export function followMember(
  { endpoint, dataDir }: { readonly endpoint: string; readonly dataDir: string },
  snapshotDirectory: string,
  { now = Date.now, ...options }: Partial<ArchiveOptions> & { readonly now?: () => number } = {},
): FollowedMember {
  const client = connectEtcd({ endpoint, requestTimeoutMs: 10_000 });
  const archive = new Archive(new StoredPieces(snapshotDirectory, 'host-a'), {
    walDir: join(dataDir, 'member', 'wal'),
    etcd: client,
    pass: passNothing,
    log: silentLog,
    windowMs: 86_400_000,
    maxSizeBytes: 1 << 30,
    lineage: () => ({ generations: [] }),
    readDatabase: () => Promise.resolve(REPLAY_JOBS['read-checkpoint']({ path: databaseOf(dataDir) })),
    isStray: () => Promise.resolve(false),
    bases: () => Promise.resolve([]),
    reservedBytes: () => Promise.resolve(0),
    clock: { now, sleep: (_ms, closing) => systemClock.sleep(3_600_000, closing) },
    ...options,
  });
  archive.start(() => undefined);
  const look = (): Promise<void> => archive.lookNow(signal);
  return {
    archive,
    client,
    look,
    catchUp: () =>
      until('a good look', async () => {
        await look();
        if (archive.state.problem !== undefined) throw new Error(archive.state.problem);
        return true;
      }),
    pieces: async () => (await archive.source.list()).sort((a, b) => a.firstIndex - b.firstIndex),
    [Symbol.asyncDispose]: async () => {
      await archive.close();
      client.close();
    },
  };
}

/** Reads pieces from their first entry to their last. Throws `LOG_GAP` if they have a gap. */
export async function entriesIn(source: LogSource, pieces: readonly PieceSummary[]): Promise<LogEntry[]> {
  const range = {
    afterIndex: Math.min(...pieces.map(({ firstIndex }) => firstIndex)) - 1,
    lastIndex: Math.max(...pieces.map(({ lastIndex }) => lastIndex)),
  };
  const entries: LogEntry[] = [];
  const located = pieces.map((piece) => ({ ...piece, source }));
  for await (const run of readChain(located, range, signal)) entries.push(...run.entries);
  return entries;
}

/** Returns the keys of the form `key-…` that the pieces write, in their order. */
export async function keysIn(source: LogSource, pieces: readonly PieceSummary[]): Promise<string[]> {
  return (await entriesIn(source, pieces)).flatMap(
    ({ request }) => /key-[a-z0-9]+/.exec(request?.toString('latin1', 0, 100) ?? '')?.[0] ?? [],
  );
}
