import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { AuthState } from '../../../../src/formats/cluster/auth-state.ts';
import { startMembers } from '../../../support/etcd/etcd-members.ts';
import { etcdctl, startEtcd } from '../../../support/etcd/etcd-process.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';
import { testVerifier } from '../../../support/thread-programs.ts';

const NEVER = new AbortController().signal;

async function authAt(endpoint: string, path: string, login: readonly string[] = []): Promise<AuthState> {
  await etcdctl(endpoint, [...login, 'snapshot', 'save', path]);
  return (await testVerifier.readFacts(path, NEVER)).auth;
}

test('each change of a user, a password, a role or the switch changes the digest, and a login does not', async () => {
  await using place = await openTestCatalog();
  await using etcd = await startEtcd({ flags: ['--bcrypt-cost=4'] });
  const path = join(place.scratch, 'saved.db');
  const root = ['--user', 'root:secret'];
  const states = [await authAt(etcd.endpoint, path)];

  for (const change of [
    'role add reader',
    'role grant-permission reader read a',
    'role grant-permission reader write a',
    'user add app --no-password',
    'user grant-role app reader',
    'user add root:first',
    'user grant-role root root',
    'user delete root',
    'user add root:secret',
    'user grant-role root root',
    'auth enable',
  ]) {
    await etcd.ctl(...change.split(' '));
    states.push(await authAt(etcd.endpoint, path, change === 'auth enable' ? root : []));
  }
  await etcd.ctl(...root, 'put', 'a', 'b');

  // Without root, the users are as before root was added.
  expect(states[8]?.digest).toBe(states[5]?.digest);
  expect(new Set(states.map(({ digest }) => digest)).size).toBe(states.length - 1);
  expect(states[0]).toMatchObject({ enabled: false, revision: 1, users: 0, roles: 0 });
  expect(states.at(-1)).toMatchObject({ enabled: true, users: 2 });
  expect(await authAt(etcd.endpoint, path, root)).toEqual(states.at(-1));
  const stored = await place.catalog.importFile(path, {}, NEVER);
  expect(await place.catalog.authOf(stored)).toEqual(states.at(-1));
  await place.catalog.remove(stored.id, { force: true });
  expect(await place.catalog.authOf(stored)).toBeUndefined();
});

test('the digest is the same on each member and in each etcd release', async () => {
  await using place = await openTestCatalog();
  await using cluster = await startMembers(2);
  const endpoints = [cluster.member(0).endpoint, cluster.member(1).endpoint];
  for (const change of ['user add app:secret', 'role add reader', 'role grant-permission reader read a b'])
    await etcdctl(cluster.member(0).endpoint, change.split(' '));

  for (const endpoint of endpoints) {
    await etcdctl(endpoint, ['get', 'a']);
    expect(await authAt(endpoint, join(place.scratch, 'saved.db'))).toEqual({
      enabled: false,
      revision: 4,
      users: 1,
      roles: 1,
      digest: 'ece8bb122aef3e5910d4073ce96d75ad97d56a848ff096113f5a50c6e78d2946',
    });
  }
});
