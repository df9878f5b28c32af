import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readSync, writeSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { copyUnchanged } from '../../../../src/backup/take/copy-database.ts';
import { copyPinned } from '../../../../src/backup/take/pinned-copy.ts';
import { saveSnapshot } from '../../../../src/backup/take/save-snapshot.ts';
import { createBackup, type TakenResult } from '../../../../src/backup/take/take-snapshot.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import type { SnapshotStream } from '../../../../src/etcd/client/grpc-calls/snapshot-stream.ts';
import { databaseOf } from '../../../../src/etcd/data-directory/paths.ts';
import { etcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import { startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { fillEtcd } from '../../../support/etcd/fill-etcd.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { freeze } from '../../../support/host/freeze-process.ts';
import { signalOnce } from '../../../support/signal-once.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundledThread } from '../../../support/thread-programs.ts';
import { backupOf } from './backup-of.ts';

const NEVER = new AbortController().signal;
const KEYS = 96;
const MEBIBYTES = KEYS / 16;

/** Every write becomes a transaction of the database at once, so that a copy that can tear does. */
const EAGER_COMMITS = ['--backend-batch-limit', '1', '--backend-batch-interval', '1ms'];

/** Overwrites keys and gives their old pages free, in etcd's own process, while ours stands still. */
function disturb(etcd: RunningEtcd, round: number): void {
  const ctl = (...args: string[]): string =>
    execFileSync(etcdBinary('etcdctl'), ['--endpoints', etcd.endpoint, ...args], {
      env: { ETCDCTL_API: '3' },
      encoding: 'utf8',
    });
  const status = JSON.parse(ctl('endpoint', 'status', '-w', 'json')) as {
    Status: { header: { revision: number } };
  }[];
  ctl('compact', '--physical', String(status[0]?.Status.header.revision ?? 1));
  const value = 'x'.repeat(100_000);
  for (let key = 0; key < 3; key += 1) ctl('put', `fill-${String((round * 3 + key) % KEYS)}`, value);
}

/** The stream, with `act` between the pin of the state and the copy of the file. */
function withPinned(stream: SnapshotStream, act: () => void): SnapshotStream {
  return {
    async *[Symbol.asyncIterator]() {
      let isPinned = false;
      for await (const chunk of stream) {
        if (!isPinned) act();
        isPinned = true;
        yield chunk;
      }
    },
    cancel: () => {
      stream.cancel();
    },
  };
}

test('copies of a running member contain one state each, with the hash that etcd requires', async () => {
  await using member = await startEtcd({ flags: EAGER_COMMITS });
  await using its = await backupOf(member);
  await fillEtcd(its.etcd, MEBIBYTES);
  let round = 0;
  const snapshot = (signal: AbortSignal): SnapshotStream =>
    withPinned(its.etcd.snapshot(signal), () => {
      disturb(member, (round += 1));
    });
  const backup = createBackup({ ...its.options, etcd: { ...its.etcd, snapshot } });

  for (let copy = 1; copy <= 3; copy += 1) {
    const { revision: before } = await its.etcd.status(NEVER);
    const taken = await backup.save({ trigger: 'manual' }, NEVER);

    expect(taken).toMatchObject({
      manifest: {
        kind: 'copied',
        method: 'pinned-copy',
        grade: 'hashed',
        hasTrailer: true,
        revision: before,
      },
    });
    expect(round).toBe(copy);
    const { id } = (taken as TakenResult).manifest;
    await using restored = await startRestored(its.catalog.pathOf(id), { skipHashCheck: false });
    const keys = await restored.ctl('get', 'fill-', '--prefix', '--keys-only');
    expect(keys.split('\n').filter((line) => line !== '')).toHaveLength(KEYS);
    expect(await restored.ctl('endpoint', 'status', '-w', 'json')).toContain(`"revision":${before},`);
  }
});

test('the same writes tear a copy that nobody pins, and it is refused', async () => {
  await using member = await startEtcd({ flags: EAGER_COMMITS });
  await using its = await backupOf(member);
  await fillEtcd(its.etcd, MEBIBYTES);
  const to = join(its.scratch, 'copy');
  let round = 0;

  const copying = copyUnchanged(
    { from: databaseOf(member.dataDir), to },
    {
      signal: NEVER,
      onBytes: (bytes) => {
        if (bytes === 1 << 20) disturb(member, (round += 1));
      },
    },
  );

  await expect(copying).rejects.toMatchObject({ code: 'COPY_TORN', retryable: true });
  expect(await readdir(its.scratch)).not.toContain('copy');
});

test('a small database, which etcd sends completely before it can be pinned, is streamed', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member);
  await its.etcd.put({ key: 'a', value: '1' }, NEVER);

  const { manifest } = await its.backup.copy({ trigger: 'manual' }, NEVER);

  expect(manifest).toMatchObject({ method: 'stream', grade: 'hashed', revision: 2, keyCount: 1 });
  expect(manifest.note).toBe('Streamed, because the database is smaller than 4.0 MiB.');
});

test('a data directory that no etcd uses is not copied: the member streams its data', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member, { isMemberRunning: () => Promise.resolve(false) });
  await fillEtcd(its.etcd, MEBIBYTES);

  const taken = await its.backup.save({ trigger: 'manual' }, NEVER);

  expect(taken).toMatchObject({ manifest: { method: 'stream', grade: 'hashed' } });
});

test('if the data directory belongs to another member, the copy is damaged and the member streams its data', async () => {
  await using member = await startEtcd();
  await using other = await startEtcd({ name: 'other' });
  await using its = await backupOf(member, { settings: { dataDir: other.dataDir } });
  await using theirs = await backupOf(other);
  await fillEtcd(its.etcd, MEBIBYTES);
  await fillEtcd(theirs.etcd, 2 * MEBIBYTES);
  const { revision } = await its.etcd.status(NEVER);

  const taken = await its.backup.save({ trigger: 'manual' }, NEVER);

  expect(taken).toMatchObject({ manifest: { method: 'stream', grade: 'hashed', revision } });
  expect((taken as TakenResult).manifest.note).toContain('the copy failed');
  expect((await readdir(its.catalog.directory)).filter((name) => name.endsWith('.partial'))).toEqual([]);
});

test('a file with a revision that the member never had is not its snapshot', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member);
  await fillEtcd(its.etcd, MEBIBYTES);
  const status = await its.etcd.status(NEVER);
  const request = { trigger: 'manual', signal: NEVER, onProgress: () => undefined } as const;

  const saving = saveSnapshot(its.options, { ...status, revision: status.revision + 1 }, request);

  await expect(saving).rejects.toMatchObject({
    code: 'SNAPSHOT_DAMAGED',
    message: expect.stringContaining(`has revision ${status.revision}, but the member was at`) as string,
  });
  expect(await its.catalog.list()).toEqual([]);
});

test('a member that dies during the copy did not pin its state, and the copy is refused', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member);
  await fillEtcd(its.etcd, MEBIBYTES);
  const stream = withPinned(its.etcd.snapshot(NEVER), signalOnce(member.pid, 'SIGKILL'));

  const copying = copyPinned(
    stream,
    { from: databaseOf(member.dataDir), to: join(its.scratch, 'copy'), isReadNext: false },
    {
      threadProgram: bundledThread,
      stallMs: 10_000,
      clock: systemClock,
      signal: NEVER,
      onBytes: () => undefined,
    },
  );

  await expect(copying).rejects.toMatchObject({
    code: expect.stringMatching(/ETCD_UNREACHABLE|COPY_TORN/) as string,
  });
});

test('a hung member is copied without its help, with its log', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member, { settings: { stallMs: 2000 } });
  await fillEtcd(its.etcd, 8);
  const { clusterId, memberId } = await its.etcd.status(NEVER);
  await its.backup.save({ trigger: 'manual' }, NEVER);
  await freeze(member.pid);

  const { manifest } = await its.backup.copy({ trigger: 'manual' }, NEVER);

  expect(manifest).toMatchObject({ method: 'plain-copy', revision: 129, grade: 'raw' });
  // From its log, because it did not respond.
  expect(manifest).toMatchObject({ clusterId, memberId, walEntriesNewer: 0 });
  expect(manifest.logEnd?.committedRevision).toBe(129);
});

test('a member whose users must log in is copied without its leave when it cannot check passwords', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member);
  await its.etcd.put({ key: 'a', value: '1' }, NEVER);
  await member.ctl('user', 'add', 'root:secret');
  await member.ctl('user', 'grant-role', 'root', 'root');
  await member.ctl('auth', 'enable');

  const { manifest } = await its.backup.copy({ trigger: 'manual' }, NEVER);

  expect(manifest).toMatchObject({ method: 'plain-copy', authEnabled: true });
});

test('the database of a stopped member is copied at rest, and restores', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member, { isMemberRunning: () => Promise.resolve(false) });
  await fillEtcd(its.etcd, 5);
  await member.stop();

  const { manifest } = await its.backup.copy({ trigger: 'restore' }, NEVER);

  expect(manifest).toMatchObject({ method: 'offline-copy', revision: 81, trigger: 'restore' });
  await using restored = await startRestored(its.catalog.pathOf(manifest.id), { skipHashCheck: true });
  expect(await restored.ctl('endpoint', 'status', '-w', 'json')).toContain('"revision":81,');
});

test('a database that is damaged, or not there, is not published', async () => {
  await using member = await startEtcd();
  await using its = await backupOf(member, { isMemberRunning: () => Promise.resolve(false) });
  await member.stop();
  const path = databaseOf(member.dataDir);
  const file = openSync(path, 'r+');
  for (const page of [0, 4096]) writeSync(file, 'broken', page + 20);
  closeSync(file);

  await expect(its.backup.copy({ trigger: 'manual' }, NEVER)).rejects.toMatchObject({
    code: 'SNAPSHOT_DAMAGED',
  });
  await rm(path);
  await expect(its.backup.copy({ trigger: 'manual' }, NEVER)).rejects.toMatchObject({
    code: 'FILE_UNREADABLE',
  });

  expect((await readdir(its.catalog.directory)).sort()).toEqual(['incoming', 'lock']);
});

test('a transaction that ends during each copy makes it torn, whoever wrote it', async () => {
  await using member = await startEtcd();
  await using directory = await temporaryDirectory();
  await member.stop();
  const from = databaseOf(member.dataDir);
  // The older meta's transaction number, as the next transaction would change it first.
  const touch = (): void => {
    const file = openSync(from, 'r+');
    const byte = Buffer.alloc(1);
    readSync(file, byte, 0, 1, 16 + 48);
    writeSync(file, Buffer.of((byte[0] ?? 0) ^ 1), 0, 1, 16 + 48);
    closeSync(file);
  };

  const copying = copyUnchanged(
    { from, to: join(directory.path, 'copy') },
    { signal: NEVER, onBytes: touch },
  );

  await expect(copying).rejects.toMatchObject({ code: 'COPY_TORN' });
});
