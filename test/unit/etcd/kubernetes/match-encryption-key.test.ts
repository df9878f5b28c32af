import { expect, test } from 'vitest';
import { matchKey } from '../../../../src/etcd/kubernetes/match-encryption-key.ts';
import { configOf, ENCRYPTED, providerOf } from '../../../support/kubernetes/encrypted-values.ts';

test.each(['aescbc', 'aesgcm', 'secretbox'] as const)(
  'a key of %s counts only with its name and its secret',
  (kind) => {
    const need = { path: 'secrets', key: `${kind}:v1`, sample: ENCRYPTED[kind].sample };
    const other = providerOf(kind, { secret: btoa('x'.repeat(32)) });

    expect(matchKey(configOf(['secrets', other, providerOf(kind)]), need)).toBe('yes');
    expect(matchKey(configOf(['secrets', other]), need)).toBe('other-secret');
    expect(matchKey(configOf(['secrets', providerOf(kind, { secret: 'short' })]), need)).toBe('other-secret');
    expect(matchKey(configOf(['secrets', providerOf(kind, { name: 'key10' })]), need)).toBe('no');
    expect(matchKey(undefined, need)).toBe('no');
  },
);

test.each([
  ['secrets', '*.*', 'yes'],
  ['secrets', '*.', 'yes'],
  ['secrets', '*.apps', 'no'],
  ['secrets', 'configmaps', 'no'],
  ['deployments', '*.apps', 'yes'],
  ['deployments', 'deployments.apps', 'yes'],
  ['services/specs', 'services', 'yes'],
  ['example.com/widgets', 'widgets.example.com', 'yes'],
  ['example.com/widgets', '*.example.org', 'no'],
])('objects under %s can use a key for %s: %s', (path, resource, expected) => {
  const need = { path, key: 'aescbc:v1:key1', sample: ENCRYPTED.aescbc.sample };
  expect(matchKey(configOf([resource, providerOf('aescbc')]), need)).toBe(expected);
});

test('an entry that names the resource hides a wildcard', () => {
  const need = { path: 'secrets', key: 'aescbc:v1:key1', sample: ENCRYPTED.aescbc.sample };
  expect(matchKey(configOf(['secrets', { identity: {} }], ['*.*', providerOf('aescbc')]), need)).toBe('no');
});

test('a KMS provider counts by its version and name', () => {
  const need = { path: 'secrets', key: 'kms:v2:vault', sample: btoa('k8s:enc:kms:v2:vault:data') };
  const providers = [
    { apiVersion: 'v2', name: 'vault' },
    { apiVersion: 'v2', name: 'other' },
    { name: 'vault' },
  ];
  expect(providers.map((kms) => matchKey(configOf(['secrets', { kms }]), need))).toEqual(['yes', 'no', 'no']);
});

test('plain Secrets need the provider identity only if Secrets have providers', () => {
  const key = providerOf('aescbc');
  const configs = [
    undefined,
    configOf(['configmaps', key]),
    configOf(['secrets', key, { identity: {} }]),
    configOf(['secrets', key]),
  ];
  const need = { path: 'secrets', key: 'identity', sample: '' };
  expect(configs.map((config) => matchKey(config, need))).toEqual(['yes', 'yes', 'yes', 'no']);
});
