import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createBackup } from '../../../../src/backup/take/take-snapshot.ts';
import type { SnapshotChunk } from '../../../../src/etcd/client/grpc-calls/snapshot-chunk.ts';
import type { SnapshotStream } from '../../../../src/etcd/client/grpc-calls/snapshot-stream.ts';
import { damageBranch, damageValue } from '../../../support/etcd/damage.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { fillEtcd } from '../../../support/etcd/fill-etcd.ts';
import { backupOf } from './backup-of.ts';

const NEVER = new AbortController().signal;

/** Calls `between` before the second chunk, which a pinned copy reads after it has copied the file. */
function pausing(stream: SnapshotStream, between: () => Promise<void>): SnapshotStream {
  return {
    async *[Symbol.asyncIterator](): AsyncGenerator<SnapshotChunk> {
      let count = 0;
      for await (const chunk of stream) {
        if ((count += 1) === 2) await between();
        yield chunk;
      }
    },
    cancel: () => {
      stream.cancel();
    },
  };
}

test.each([
  ['a branch', damageBranch],
  ['a value', damageValue],
])('a copy in which the disk changed %s is not stored, and a stream replaces it', async (_, damage) => {
  await using member = await startEtcd();
  await using its = await backupOf(member, { settings: { compareHashUpToBytes: 0 } });
  await fillEtcd(its.etcd, 8);
  const { directory } = its.catalog;
  const damages = [damage];
  const snapshot = (signal: AbortSignal): SnapshotStream =>
    pausing(its.etcd.snapshot(signal), async () => {
      const draft = (await readdir(directory)).find((name) => name.endsWith('.partial')) ?? '';
      await damages.pop()?.(join(directory, draft, 'snapshot.db'));
    });

  await createBackup({ ...its.options, etcd: { ...its.etcd, snapshot } }).save({ trigger: 'manual' }, NEVER);

  expect(await its.catalog.list()).toMatchObject([
    { method: 'stream', note: expect.stringContaining('the copy failed: the new snapshot') as string },
  ]);
  expect(await its.catalog.verify('latest', NEVER)).toMatchObject({ grade: 'hashed' });
});

test.each([
  ['a pinned copy', {}, 'pinned-copy'],
  ['a stream without access to the data directory', { dataDir: '/nonexistent' }, 'stream'],
])('%s lets go of etcd for a defragmentation, and is taken afterwards', async (_, settings, method) => {
  await using member = await startEtcd();
  await using its = await backupOf(member, { settings });
  await fillEtcd(its.etcd, 8);
  const events: string[] = [];
  // The first stream stays open until the defragmentation has ended, which waits for that stream.
  const snapshot = (signal: AbortSignal): SnapshotStream =>
    pausing(its.etcd.snapshot(signal), async () => {
      events.push('stream');
      if (events.length > 1) return;
      await member.ctl('defrag', '--command-timeout=30s');
      await its.etcd.put({ key: 'after', value: 'the defragmentation' }, NEVER);
      events.push(signal.aborted ? 'closed' : 'open');
    });

  await createBackup({ ...its.options, etcd: { ...its.etcd, snapshot } }).save({ trigger: 'manual' }, NEVER);

  expect(events).toEqual(['stream', 'closed', 'stream']);
  const { revision } = await its.etcd.status(NEVER);
  expect(await its.catalog.list()).toMatchObject([{ method, grade: 'hashed', revision }]);
});
