import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ChangedKeys } from '../../../../src/formats/recovery/lost-keys.ts';
import { findChangedKeys } from '../../../../src/health/member-data/changed-keys.ts';
import { RUNS_ALL } from '../../../support/all-cases.ts';
import { startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { putMany } from '../../../support/etcd/put-many.ts';
import { testVerifier } from '../../../support/thread-programs.ts';

const NEVER = new AbortController().signal;

async function changesOf({ dataDir }: RunningEtcd, afterRevision: number): Promise<ChangedKeys> {
  const member = join(dataDir, 'member');
  const files = { member, wal: join(member, 'wal') };
  const found = await findChangedKeys({ files, verifier: testVerifier, afterRevision }, NEVER);
  return 'unknown' in found ? expect.fail(found.unknown) : found;
}

async function revisionOf(etcd: RunningEtcd): Promise<number> {
  const answer = JSON.parse(await etcd.ctl('get', 'x', '-w', 'json')) as { header: { revision: number } };
  return answer.header.revision;
}

test('the keys that changed after a revision are counted by prefix, while etcd runs and after it was killed', async () => {
  await using etcd = await startEtcd();
  await putMany(etcd, 50);
  await etcd.ctl('put', '/app/old', 'x');
  await etcd.ctl('put', '/app/gone', 'x');
  const revision = await revisionOf(etcd);
  for (let index = 0; index < 12; index += 1) await etcd.ctl('put', `/app/${index % 10}`, 'x');
  await etcd.ctl('put', '/config/a/b/c', 'x');
  await etcd.ctl('put', 'single', 'x');
  await etcd.ctl('del', '/app/gone');
  const groups = [
    { prefix: '/app/', keys: 11 },
    { prefix: '', keys: 1, example: 'single' },
    { prefix: '/config/a/', keys: 1 },
  ];
  const expected = { keys: 13, isAtLeast: false, groups };

  await expect.poll(() => changesOf(etcd, revision), { timeout: 10_000 }).toMatchObject(expected);
  await etcd.ctl('put', '/app/last', 'x');
  await etcd.stop('SIGKILL');
  expect(await changesOf(etcd, revision)).toMatchObject({ keys: 14, isAtLeast: false });
  expect(await changesOf(etcd, revision + 15)).toMatchObject({ keys: 1, groups: [{ example: '/app/last' }] });
  expect(await changesOf(etcd, revision + 16)).toEqual({ keys: 0, isAtLeast: false, groups: [] });
});

test('the number is a minimum after a compaction, because deleted keys are gone', async () => {
  await using etcd = await startEtcd();
  await putMany(etcd, 20);
  const revision = await revisionOf(etcd);
  await etcd.ctl('del', 'key-000001');
  await etcd.ctl('put', 'key-000002', 'x');
  await etcd.ctl('compact', String(revision + 2));
  await expect
    .poll(() => changesOf(etcd, revision), { timeout: 10_000 })
    .toMatchObject({ keys: 1, isAtLeast: true });
});

const WRITES = RUNS_ALL ? 8000 : 2000;

test('the keys can be counted while etcd writes', async () => {
  await using etcd = await startEtcd();
  await putMany(etcd, 500);
  const revision = await revisionOf(etcd);
  const written = new AbortController();
  const writing = putMany(etcd, WRITES, 300).finally(() => {
    written.abort();
  });
  const counts: number[] = [];
  try {
    while (!written.signal.aborted) counts.push((await changesOf(etcd, revision)).keys);
  } finally {
    await writing;
  }
  expect(counts).toEqual(counts.toSorted((a, b) => a - b));
  expect((await changesOf(etcd, revision)).keys).toBe(WRITES);
});
