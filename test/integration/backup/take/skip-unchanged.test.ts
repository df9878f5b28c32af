import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createBackup } from '../../../../src/backup/take/take-snapshot.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { backupOf } from './backup-of.ts';

const NEVER = new AbortController().signal;
const SCHEDULED = { trigger: 'schedule', skipUnchanged: true } as const;
/** etcd then writes its file only when something forces it. */
const FLAGS = ['--bcrypt-cost=4', '--backend-batch-interval=1h'];

test('each change that leaves the revision causes a snapshot, which is then the latest, and a login does not', async () => {
  await using member = await startEtcd({ flags: FLAGS });
  await using its = await backupOf(member, { keep: 1 });
  const passwordFile = join(its.scratch, 'password');
  await writeFile(passwordFile, 'secret', { mode: 0o600 });
  const etcd = connectEtcd({
    endpoint: member.endpoint,
    requestTimeoutMs: 10_000,
    auth: { user: 'root', passwordFile },
  });
  using _closing = {
    [Symbol.dispose]: () => {
      etcd.close();
    },
  };
  // A new one for each run, as after a restart of the agent.
  const save = () => createBackup({ ...its.options, etcd }).save(SCHEDULED, NEVER);
  await member.ctl('put', 'a', '1');
  await save();

  for (const change of [
    'user add root:secret',
    'user grant-role root root',
    'auth enable',
    'user add app:first',
    'lease grant 3600',
    'compact 2',
    'auth disable',
  ]) {
    const login = ['--user', 'root:secret'];
    await member.ctl(...login, ...change.split(' '));
    const taken = await save();
    expect({ change, ...taken }).toMatchObject({
      change,
      manifest: { revision: 2, id: (await its.catalog.get('latest')).id },
    });
    await member.ctl(...login, 'get', 'a');
    expect({ change, ...(await save()) }).toEqual({ change, skipped: 'unchanged', revision: 2 });
  }
});

test('without access to the file of etcd, only a member that applied nothing is skipped', async () => {
  await using member = await startEtcd({ flags: FLAGS });
  await using its = await backupOf(member, { settings: { dataDir: '/nonexistent' } });
  await member.ctl('user', 'add', 'app:first');
  await its.backup.save(SCHEDULED, NEVER);

  expect(await its.backup.save(SCHEDULED, NEVER)).toHaveProperty('skipped');
  await member.ctl('user', 'delete', 'app');
  expect(await its.backup.save(SCHEDULED, NEVER)).toHaveProperty('manifest');
});
