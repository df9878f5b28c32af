import { copyFile, mkdir } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { changeBuckets } from '../../../../src/etcd/bbolt/change-buckets.ts';
import { openPageFile } from '../../../../src/etcd/bbolt/page-file.ts';
import { writeChanges } from '../../../../src/etcd/bbolt/write-changes.ts';
import { memberBuilder, readDowngradeOf } from '../../../../src/etcd/data-directory/member-builder.ts';
import { databaseOf, snapDirOf } from '../../../../src/etcd/data-directory/paths.ts';
import { hasPassedGate } from '../../../../src/formats/snapshot/gate-rehearsal.ts';
import { limitsOf } from '../../../../src/host/discovery/mismatches/next-settings.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { freePorts } from '../../../support/free-port.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundledThread } from '../../../support/thread-programs.ts';
import { backupOf } from '../../backup/take/backup-of.ts';
import { NEVER, testRestore, testRestoreContext } from './of.ts';

test('a test restore fails where the gate would, and does not blame the snapshot', async () => {
  await using member = await startEtcd();
  await using taken = await backupOf(member);
  const body = JSON.stringify({ action: 'ACTIVATE', memberID: '7', alarm: 'CORRUPT' });
  await member.ctl('put', 'a', 'b');
  await (await fetch(`${member.endpoint}/v3/maintenance/alarm`, { method: 'POST', body })).arrayBuffer();
  const saved = await taken.backup.save({ trigger: 'manual' }, NEVER);
  if ('skipped' in saved) throw new Error('nothing was saved');
  const { id, alarms: carried } = saved.manifest;
  const context = testRestoreContext(taken.catalog);

  const conditions = { limits: {}, alarms: { carried, action: 'tolerate' } } as const;
  await expect(testRestore(context, { id, conditions })).rejects.toThrow(
    /checks of a restored cluster.*corrupt cluster/,
  );
  expect((await taken.catalog.get(id)).grade).toBe('hashed');
  expect((await testRestore(context, { id })).report.manifest.grade).toBe('booted');
});

test('a test restore runs with a quota that is off or too large to map, and records the checks of the gate', async () => {
  await using member = await startEtcd();
  await using taken = await backupOf(member);
  await member.ctl('put', 'a', 'b');
  const { id } = (await taken.backup.copy({ trigger: 'manual' }, NEVER)).manifest;
  for (const quota of [-1, 2 ** 50]) {
    const argv = ['etcd', `--quota-backend-bytes=${quota}`];
    const limits = () => Promise.resolve(limitsOf({ argv, environment: {}, workingDirectory: '/' }));
    const { report } = await testRestore(testRestoreContext(taken.catalog, { limits }), { id });
    expect(hasPassedGate(report.manifest)).toBe(true);
  }
});

test('a restored member starts without the downgrade of its snapshot', async () => {
  await using member = await startEtcd();
  await member.ctl('put', 'a', 'b');
  await member.stop();
  await using directory = await temporaryDirectory();
  const dataDir = directory.path;
  const database = databaseOf(dataDir);
  await mkdir(snapDirOf(dataDir), { recursive: true });
  await copyFile(databaseOf(member.dataDir), database);
  const value = Buffer.from('{"target-version":"3.3.0","enabled":true}');
  {
    using file = openPageFile(database);
    const entries = [{ key: Buffer.from('downgrade'), value }];
    writeChanges(database, changeBuckets(file, { cluster: { action: 'put', entries } }));
  }
  expect(await readDowngradeOf(bundledThread, database, NEVER)).toBe('3.3.0');

  const peerUrl = `http://127.0.0.1:${(await freePorts(1)).join()}`;
  const cluster = { token: 'restored', members: [{ name: 'm1', peerUrls: [peerUrl] }] };
  const built = await memberBuilder(bundledThread)({ dataDir, name: 'm1', cluster }, NEVER);
  expect(built.clusterVersion).toBeDefined();
  expect(await readDowngradeOf(bundledThread, database, NEVER)).toBeUndefined();
  await using restored = await startEtcd({ dataDir, peerUrl });
  expect(await restored.ctl('get', 'a', '--print-value-only')).toBe('b');
});
