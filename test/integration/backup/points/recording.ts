import { readdir } from 'node:fs/promises';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import { readChain, type EntryRun } from '../../../../src/backup/pieces/read-chain.ts';
import type { PointContext } from '../../../../src/backup/points/point-context.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { etcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import { startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { pieceOfLog, type Look } from '../../../support/log/recorded-etcd.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { bundledThread, testVerifier } from '../../../support/thread-programs.ts';
import { backupOf } from '../take/backup-of.ts';

export const NEVER = new AbortController().signal;

/** A member, a catalog for its snapshots, and marks for its log. */
export interface Recording extends AsyncDisposable {
  readonly member: RunningEtcd;
  readonly context: PointContext;
  /** Calls etcd's JSON gateway. Returns a refusal, too. */
  call(path: string, body: object, token?: string): Promise<Record<string, string>>;
  look(): Promise<Look>;
  /** Also makes a mark. */
  save(): Promise<SnapshotManifest>;
  piece(alter?: Parameters<typeof pieceOfLog>[2]): Promise<Piece>;
  /** Returns all in the snapshot directory that is not a snapshot. */
  leftovers(): Promise<string[]>;
}

export async function startRecording(flags: readonly string[] = []): Promise<Recording> {
  const member = await startEtcd({ flags: ['--bcrypt-cost=4', ...flags] });
  const its = await backupOf(member, { keep: 100 });
  const { catalog, etcd } = its;
  const { clusterId } = await etcd.status(NEVER);
  const looks: Look[] = [];
  const look = async (): Promise<Look> => {
    const found = { ...(await etcd.status(NEVER)), atMs: Date.now() };
    looks.push(found);
    return found;
  };
  return {
    member,
    context: {
      catalog,
      verifier: testVerifier,
      threadProgram: bundledThread,
      clock: systemClock,
      log: silentLog,
      agent: 'host-a',
      launch: { etcdPath: etcdBinary('etcd'), searchPath: process.env['PATH'] ?? '' },
      runningVersion: () => Promise.resolve(undefined),
      stallMs: 30_000,
    },
    call: async (path, body, token) => {
      const headers = token === undefined ? {} : { authorization: token };
      const request = { method: 'POST', headers, body: JSON.stringify(body) };
      return (await (await fetch(`${member.endpoint}/v3/${path}`, request)).json()) as Record<string, string>;
    },
    look,
    save: async () => {
      await look();
      const saved = await its.backup.save({ trigger: 'manual' }, NEVER);
      if ('skipped' in saved) throw new Error('no snapshot was taken');
      return saved.manifest;
    },
    piece: (alter) => pieceOfLog({ dataDir: member.dataDir, clusterId }, looks, alter),
    leftovers: async () =>
      (await readdir(catalog.directory, { recursive: true })).filter((name) =>
        /\.partial|^temporary-etcd\//.test(name),
      ),
    [Symbol.asyncDispose]: async () => {
      await its[Symbol.asyncDispose]();
      await member[Symbol.asyncDispose]();
    },
  };
}

export function runsAfter({ consistentIndex = 0 }: SnapshotManifest, piece: Piece): AsyncGenerator<EntryRun> {
  return readChain([piece], { afterIndex: consistentIndex, lastIndex: piece.lastIndex }, NEVER);
}

export function put(key: string, more: object = {}): object {
  return { key: btoa(key), value: btoa(`value of ${key}`), ...more };
}

export function dataOf({ revision, hashKv, keyCount, leaseCount, alarms }: SnapshotManifest): object {
  return { revision, hashKv, keyCount, leaseCount, alarms };
}
