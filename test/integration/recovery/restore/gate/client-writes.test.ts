import { expect, test } from 'vitest';
import { connectEtcd } from '../../../../../src/etcd/client/client.ts';
import { walDirOf } from '../../../../../src/etcd/data-directory/paths.ts';
import { hasClientWrites } from '../../../../../src/recovery/restore/gate/probe-gate.ts';
import { startEtcd } from '../../../../support/etcd/etcd-process.ts';

const never = new AbortController().signal;

test('changes of keys, users and roles are writes of clients, and the end of a lease is none', async () => {
  await using etcd = await startEtcd();
  const client = connectEtcd({ endpoint: etcd.endpoint, requestTimeoutMs: 10_000 });
  const isWrite = async (...command: string[]): Promise<boolean> => {
    const { raftAppliedIndex: index, revision } = await client.status(never);
    await etcd.ctl(...command);
    const status = await client.status(never);
    return await hasClientWrites({ walDir: walDirOf(etcd), start: { index, revision }, status }, never);
  };
  const lease = await client.grantLease(600, never);
  await client.put({ key: 'leased', value: '', lease: lease.id }, never);

  expect(await isWrite('put', 'a', 'b')).toBe(true);
  expect(await isWrite('del', 'a')).toBe(true);
  expect(await isWrite('user', 'add', 'root:secret')).toBe(true);
  expect(await isWrite('role', 'add', 'reader')).toBe(true);
  expect(await isWrite('del', 'absent')).toBe(false);
  expect(await isWrite('user', 'list')).toBe(false);
  expect(await isWrite('lease', 'revoke', lease.id)).toBe(false);
  client.close();
});
