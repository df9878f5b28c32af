import { afterAll, beforeAll, expect, test } from 'vitest';
import { typed } from '../../support/command-line.ts';
import {
  applyChanges,
  DELETION,
  jsonObject,
  OBJECTS,
  type Change,
} from '../../support/kubernetes/recorded-objects.ts';
import { restoreKeysScene, type RestoreKeysScene } from '../recovery/keys/scene.ts';

let scene: RestoreKeysScene;
const files = { plain: '', custom: '', two: '', before: '', after: '' };

function under(prefix: string): Change[] {
  return OBJECTS.slice(0, 4).map(([key, value = Buffer.of()]) => [key.replace('/registry', prefix), value]);
}

beforeAll(async () => {
  scene = await restoreKeysScene();
  const saveAfter = async (changes: readonly Change[]): Promise<string> => {
    await applyChanges(scene.client, changes);
    return await scene.save();
  };
  files.plain = await saveAfter([['/registry/images/a/b/c/d', Buffer.from('{"kind":"image"}')]]);
  files.custom = await saveAfter(under('/kubernetes.io'));
  files.two = await saveAfter(under('/tenant/b'));
  const hostile: Change = ['/registry/x.io/evil/\u001B[2J/a', jsonObject('x.io/v1 \u001B]0;Evil', {})];
  files.before = await saveAfter([...OBJECTS, hostile]);
  files.after = await saveAfter(DELETION);
});

afterAll(() => scene[Symbol.asyncDispose]());

async function keys(...args: string[]): Promise<string[]> {
  const { stdout, exitCode } = await typed(['snapshot', 'keys', ...args]);
  expect(exitCode).toBe(0);
  return stdout.replaceAll('/registry/', '').split('\n').slice(0, -1);
}

async function inspected(...args: string[]): Promise<Record<string, unknown>> {
  return JSON.parse((await typed(['snapshot', 'inspect', ...args, '-o', 'json'])).stdout) as Record<
    string,
    unknown
  >;
}

test('inspect counts the live objects by kind and namespace, and prints names as text', async () => {
  const { stdout } = await typed(['snapshot', 'inspect', files.before]);
  expect(stdout).toContain('Kubernetes: 35 objects under /registry/, 9 without a namespace');
  expect(stdout).toMatch(/^Secret +2 .* 2 encrypted$/m);
  expect(stdout).toMatch(/^Endpoints +2 /m);
  expect(stdout).toMatch(/^shop +20 /m);
  expect(stdout).toContain(String.raw`\x1b[2J`);
  expect(stdout).not.toContain('\u001B');
  expect(await inspected(files.after)).toMatchObject({
    kubernetes: {
      objects: 14,
      kinds: expect.arrayContaining([
        expect.objectContaining({ resource: 'policies.shop.example.com', kind: 'Policy', objects: 1 }),
      ]) as unknown,
    },
  });
});

test.each([
  ['node', ['minions/h1']],
  ['ReplicationControllers', ['controllers/shop2/old']],
  ['ingresses.networking.k8s.io', ['ingress/shop/web']],
  ['DEPLOYMENT.apps', ['deployments/shop/web']],
  ['endpoints', ['services/endpoints/shop/db', 'services/endpoints/shop/web']],
  ['Secret', ['secrets/kube-system/bootstrap-token-lablab', 'secrets/shop/login']],
  ['policy.shop.example.com,nodes', ['minions/h1', 'shop.example.com/policies/shop']],
])('--kind %s selects its keys', async (kind, expected) => {
  expect(await keys(files.before, '--kind', kind)).toEqual(expected);
});

test('--namespace selects the Namespace and its objects, and narrows other options', async () => {
  const ofShop = await keys(files.before, '--namespace', 'shop');
  expect(ofShop).toHaveLength(21);
  expect(ofShop.filter((key) => !key.includes('/shop/'))).toEqual(['namespaces/shop']);
  expect(await keys(files.after, '--namespace', 'shop')).toEqual([]);
  const narrow = ['--namespace', 'shop', '--kind', 'service', '--prefix', '/registry/services/specs/shop/w'];
  expect(
    (await keys(files.before, ...narrow, '-o', 'json')).map((line) => JSON.parse(line) as unknown),
  ).toMatchObject([{ object: { resource: 'services', kind: 'Service', namespace: 'shop', name: 'web' } }]);
});

test('diff compares only the selected objects', async () => {
  const diff = (...args: string[]) => typed(['snapshot', 'diff', files.before, files.after, ...args]);
  expect((await diff('--namespace', 'shop', '--kind', 'widgets')).stdout).toContain(
    '0 added, 2 removed, 0 changed, 0 unchanged',
  );
  expect((await diff('--namespace', 'shop2')).exitCode).toBe(0);
});

test.each([
  [['--kind', 'deployments.batch'], /KIND_UNKNOWN.* deployments\.apps, .* widgets\.shop\.example\.com/],
  [['--kind', 'RangeAllocation'], /KIND_UNKNOWN/],
  [['--namespace', 'shpo'], /NAMESPACE_UNKNOWN.* default, kube-system, shop, shop2/],
  [['--namespace', 'shop/web'], /USAGE/],
  [['--namespace', 'shop', '--namespace', 'shop2'], /USAGE/],
  [['--kind', ''], /USAGE/],
  [['--kind', 'pod', '--etcd-prefix', '/nothing'], /NOT_KUBERNETES/],
])('%j is an error', async (args, message) => {
  expect((await typed(['snapshot', 'keys', files.before, ...args])).stderr).toMatch(message);
});

test('another snapshot has no objects, even with keys under /registry', async () => {
  expect(Object.keys(await inspected(files.plain)).join()).not.toContain('kubernetes');
  expect((await typed(['snapshot', 'keys', files.plain, '--kind', 'image'])).stderr).toContain(
    'NOT_KUBERNETES',
  );
});

test('one other prefix is found, and of two the operator must choose', async () => {
  expect(await keys(files.custom, '--kind', 'service')).toEqual([
    '/kubernetes.io/services/specs/default/kubernetes',
  ]);
  expect(await inspected(files.custom)).toMatchObject({
    kubernetes: { etcdPrefix: '/kubernetes.io/', objects: 4 },
  });
  expect((await typed(['snapshot', 'keys', files.two, '--kind', 'service'])).stderr).toContain(
    '(/kubernetes.io/, /tenant/b/): add --etcd-prefix',
  );
  expect(await inspected(files.two)).toHaveProperty('kubernetesProblem');
  expect(await keys(files.two, '--kind', 'service', '--etcd-prefix', 'tenant/b')).toEqual([
    '/tenant/b/services/specs/default/kubernetes',
  ]);
});
