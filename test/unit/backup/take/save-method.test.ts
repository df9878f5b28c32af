import { mkdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { chooseSaveMethod } from '../../../../src/backup/take/save-method.ts';
import { databaseOf } from '../../../../src/etcd/data-directory/paths.ts';
import { checkMethod } from '../../../../src/health/doctor/checks/snapshots.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const LARGE = { dbSizeBytes: 1 << 30, isMemberRunning: () => Promise.resolve(true) };

test('the database file is copied if it belongs to the running member and is readable', async () => {
  await using directory = await temporaryDirectory();
  const dataDir = directory.path;
  const path = databaseOf(dataDir);
  const unreadable = await chooseSaveMethod({ ...LARGE, dataDir });
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, '');

  expect(await chooseSaveMethod({ ...LARGE, dataDir })).toEqual({ method: 'pinned-copy' });
  expect(unreadable).toMatchObject({
    method: 'stream',
    reason: expect.stringMatching(/cannot use .*: ENOENT/) as string,
  });
  const isMemberRunning = (): Promise<boolean> => Promise.resolve(false);
  expect(await chooseSaveMethod({ ...LARGE, dataDir, isMemberRunning })).toMatchObject({
    method: 'stream',
    reason: `no etcd has ${dataDir} open`,
  });
  expect(await chooseSaveMethod({ ...LARGE, dataDir, dbSizeBytes: 4096 })).toMatchObject({
    method: 'stream',
    isAvoidable: false,
  });
});

test('doctor warns only if the operator can avoid the streams', () => {
  const reason = 'the database is smaller than 4.0 MiB';
  expect(checkMethod('/d/db', undefined)).toMatchObject({ status: 'ok' });
  expect(checkMethod('/d/db', { reason, isAvoidable: false })).toMatchObject({
    status: 'ok',
    found: `etcd streams the snapshots, because ${reason}`,
  });
  expect(checkMethod('/d/db', { reason, isAvoidable: true })).toMatchObject({ status: 'warn' });
});
