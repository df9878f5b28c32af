import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { configMapEntry } from '../../../../src/etcd/kubernetes/stored-object.ts';
import { recordedValue } from '../../../support/kubernetes/recorded-objects.ts';

test('an entry of a ConfigMap in protobuf is read whole, by its name', () => {
  const value = recordedValue('configmaps/shop/kube-root-ca.crt');
  expect(new X509Certificate(configMapEntry(value, 'ca.crt') ?? '').ca).toBe(true);
  expect(configMapEntry(value, 'ca')).toBeUndefined();
  expect(configMapEntry(value.subarray(0, 400), 'ca.crt')).toBeUndefined();
});
