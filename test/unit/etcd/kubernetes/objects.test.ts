import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseObjectKey } from '../../../../src/etcd/kubernetes/object-key.ts';
import { isCalled } from '../../../../src/etcd/kubernetes/resources.ts';
import { allocationsOf, bindingOf, volumeNameOf } from '../../../../src/etcd/kubernetes/specs.ts';
import {
  encryptionKeyOf,
  readObject,
  type StoredObject,
} from '../../../../src/etcd/kubernetes/stored-object.ts';
import { bytesField } from '../../../../src/etcd/wal/requests/encode-protobuf.ts';
import { jsonObject, OBJECTS, recordedValue } from '../../../support/kubernetes/recorded-objects.ts';

function objectIn(value: Buffer): StoredObject {
  const object = readObject(value);
  if (object === undefined) throw new Error('no object');
  return object;
}

test.each([
  ['pods/shop/web', { path: 'pods', namespace: 'shop', name: 'web' }],
  ['clusterroles/system:node', { path: 'clusterroles', name: 'system:node' }],
  ['services/specs/specs/web', { path: 'services/specs', namespace: 'specs', name: 'web' }],
  ['a.example.com/policies/shop', { path: 'a.example.com/policies', name: 'shop' }],
  ['a.example.com/services/shop/a.b', { path: 'a.example.com/services', namespace: 'shop', name: 'a.b' }],
  ['masterleases/10.0.0.1', undefined],
  ['ranges/serviceips', undefined],
  ['health', undefined],
  ['pods/shop/', undefined],
  ['pods//web', undefined],
  ['pods/shop/web/more', undefined],
  [`pods/${'n'.repeat(254)}/web`, undefined],
])('the key %s has the right parts', (key, parts) => {
  expect(parseObjectKey(`/registry/${key}`, '/registry/')).toEqual(parts);
});

test('protobuf, CBOR and JSON have the same facts', () => {
  const deployment = objectIn(recordedValue('deployments/shop/web'));
  const policy = objectIn(recordedValue('shop.example.com/policies/shop'));
  expect(deployment).toMatchObject({ kind: 'Deployment', group: 'apps', isInDeletion: false, owners: [] });
  expect(policy.uid).toMatch(/^[-0-9a-f]{36}$/);
  expect(objectIn(recordedValue('replicasets/shop/web-6f99ccb8b9')).owners).toEqual([
    { kind: 'Deployment', group: 'apps', name: 'web', uid: deployment.uid, isController: true },
  ]);
  expect(objectIn(recordedValue('shop.example.com/widgets/shop/of-policy')).owners).toEqual([
    { kind: 'Policy', group: 'shop.example.com', name: 'shop', uid: policy.uid, isController: true },
  ]);
  expect(objectIn(recordedValue('configmaps/shop2/leaving')).isInDeletion).toBe(true);
  expect(objectIn(jsonObject('v1 Pod', { deletionTimestamp: null })).isInDeletion).toBe(false);
  expect(objectIn(jsonObject('v1 Pod', { deletionTimestamp: '2026-01-01T00:00:00Z' })).isInDeletion).toBe(
    true,
  );
});

test('an encrypted value shows only its key', () => {
  const secret = recordedValue('secrets/shop/login');
  expect([readObject(secret), encryptionKeyOf(secret)]).toEqual([undefined, 'aesgcm:v1:key1']);
});

test('a Service has all its addresses and node ports, and a headless one has none', () => {
  const allocations = (value: Buffer) => allocationsOf(objectIn(value));
  expect(allocations(recordedValue('services/specs/shop/web'))).toEqual([
    'address 10.96.0.80',
    'node port 30080',
    'node port 30081',
  ]);
  expect(allocations(recordedValue('services/specs/shop/db'))).toEqual([]);
  const spec = {
    clusterIP: '10.0.0.1',
    clusterIPs: ['10.0.0.1', 'fd00::1'],
    ports: [{ nodePort: 30_001 }, {}],
  };
  expect(allocations(jsonObject('v1 Service', {}, spec))).toEqual([
    'address 10.0.0.1',
    'address fd00::1',
    'node port 30001',
  ]);
});

test('a claim and its volume name each other', () => {
  const claim = objectIn(recordedValue('persistentvolumeclaims/shop/data'));
  expect(volumeNameOf(claim)).toBe('disk');
  expect(bindingOf(objectIn(recordedValue('persistentvolumes/disk')))).toEqual({
    claim: { name: 'shop/data', uid: claim.uid },
    isRetained: true,
  });
});

test('a kind whose values are all encrypted is found by its key', () => {
  const words = [
    'NetworkPolicy',
    'networkpolicies.networking.k8s.io',
    'networkpolicies.calico.org',
    'network',
  ];
  expect(words.map((word) => isCalled({ path: 'networkpolicies', type: undefined }, word))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

const CBOR = Buffer.of(0xd9, 0xd9, 0xf7);

test.each([
  ['deep CBOR', Buffer.concat([CBOR, Buffer.alloc(1_000_000, 0xa1)])],
  ['endless tags', Buffer.concat([CBOR, Buffer.alloc(1_000_000, 0xc1)])],
  ['a false count', Buffer.concat([CBOR, Buffer.of(0xbb), Buffer.alloc(8, 0xff)])],
  ['deep JSON', Buffer.from(`{"metadata":${'['.repeat(200_000)}${']'.repeat(200_000)}}`)],
  ['a false length', Buffer.from('k8s\0\x0a\xff\xff\xff\xff\x0f', 'latin1')],
  ['a huge value', jsonObject('v1 Pod', { name: 'x'.repeat(5 << 20) })],
])('%s is no object', (_, value) => {
  expect(readObject(value)).toBeUndefined();
});

test('a million owners or ports are cut off', () => {
  const million = (field: number) => Buffer.alloc(2_000_000, bytesField(field, Buffer.of()));
  const type = Buffer.concat([bytesField(1, Buffer.from('v1')), bytesField(2, Buffer.from('Service'))]);
  const raw = Buffer.concat([bytesField(1, million(13)), bytesField(2, million(1))]);
  const object = objectIn(Buffer.concat([Buffer.from('k8s\0'), bytesField(1, type), bytesField(2, raw)]));
  expect([object.owners.length, object.spec()?.children(['ports', 1]).length]).toEqual([64, 10_000]);
});

test('a damaged value never throws, and its texts stay short', () => {
  const values = OBJECTS.flatMap(([, value]) => value ?? []);
  fc.assert(
    fc.property(fc.constantFrom(...values), fc.nat(), fc.uint8Array({ maxLength: 6 }), (value, at, bytes) => {
      const damaged = Buffer.from(value);
      Buffer.from(bytes).copy(damaged, at % Math.min(value.length, 400));
      const object = readObject(damaged);
      const texts = object ? [object.kind, object.uid, volumeNameOf(object), ...allocationsOf(object)] : [];
      expect(texts.filter(({ length }) => length > 600)).toEqual([]);
    }),
    { numRuns: 1000 },
  );
});
