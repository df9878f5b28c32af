import { expect, test } from 'vitest';
import { orderWrites } from '../../../../src/recovery/namespace/order-writes.ts';

/** Each text is `PATH NAME OWNER…`. A name that ends with `?` is that of an encrypted object. */
function ordered(...texts: string[]): string {
  const objects = texts.map((text) => {
    const [path = '', name = '', ...owners] = text.split(' ');
    return { path, name, uid: name.endsWith('?') ? undefined : name, owners: owners.map((uid) => ({ uid })) };
  });
  return orderWrites(objects)
    .map(({ name }) => name)
    .join(' ');
}

test('claims come before workloads, dependents follow their owner, and the Namespace is last', () => {
  expect(
    ordered(
      'deployments a',
      'deployments b',
      'namespaces ns',
      'persistentvolumeclaims c',
      'replicasets a1 a',
      'replicasets b1 b',
    ),
  ).toBe('c a a1 b b1 ns');
});

test('an object waits for all its owners, also for the Namespace', () => {
  expect(ordered('configmaps c d w', 'deployments d', 'x.io/widgets w')).toBe('d w c');
  expect(ordered('configmaps c s', 'namespaces ns', 'pods p', 'secrets s ns')).toBe('p ns s c');
});

test('an encrypted object follows its possible owners, and precedes its possible dependents', () => {
  expect(ordered('configmaps c s?', 'secrets s?', 'x.io/widgets w', 'namespaces ns')).toBe('w s? c ns');
});

test('objects that own each other are not lost', () => {
  expect(ordered('configmaps a b', 'configmaps b a', 'configmaps c c', 'pods p absent')).toBe('p a b c');
});
