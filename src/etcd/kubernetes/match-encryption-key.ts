import { createDecipheriv } from 'node:crypto';
import { xsalsa20 } from '@noble/ciphers/salsa.js';
import {
  NO_ENCRYPTION,
  type EncryptionConfig,
  type EncryptionNeed,
} from '../../formats/snapshot/encryption-keys.ts';
import { isCalled, resourceName } from './resources.ts';

/** `other-secret`: a key has the needed name, but does not decrypt the value. */
export type KeyMatch = 'yes' | 'no' | 'other-secret';

type Provider = EncryptionConfig['resources'][number]['providers'][number];

/** Protobuf, CBOR or JSON. One in 65,000 wrong secrets gives such a beginning. */
const PLAIN_BEGINNING = /^(?:6b387300|d9d9f7|7b22)/;
const BLOCK_BYTES = 16;
/** The longest header, and a block. */
const NEEDED_BYTES = 40 + BLOCK_BYTES;

/**
 * Each decrypts the first block of a value, without its authentication. The layouts are those of
 * k8s.io/apiserver, pkg/storage/value/encrypt.
 */
const FIRST_BLOCK = {
  // IV, data.
  aescbc: (secret, data) =>
    createDecipheriv(`aes-${secret.length * 8}-cbc`, secret, data.subarray(0, BLOCK_BYTES))
      .setAutoPadding(false)
      .update(data.subarray(BLOCK_BYTES, 2 * BLOCK_BYTES)),
  // Nonce of 12 bytes, data, tag. GCM encrypts the data as CTR does, from the counter 2.
  aesgcm: (secret, data) =>
    createDecipheriv(
      `aes-${secret.length * 8}-ctr`,
      secret,
      Buffer.concat([data.subarray(0, 12), Buffer.of(0, 0, 0, 2)]),
    ).update(data.subarray(12, 12 + BLOCK_BYTES)),
  // Nonce of 24 bytes, tag of 16, data. The first 32 bytes of the stream are the key of the tag.
  secretbox: (secret, data) => {
    const padded = Buffer.concat([Buffer.alloc(32), data.subarray(40, NEEDED_BYTES)]);
    return Buffer.from(xsalsa20(secret, data.subarray(0, 24), padded).subarray(32));
  },
} as const satisfies Record<string, (secret: Buffer, data: Buffer) => Buffer>;

const LOCAL_PROVIDERS = ['aescbc', 'aesgcm', 'secretbox'] as const;

/**
 * Decides whether an API server can read the objects of a need. A KMS provider counts by its name, because its
 * keys are elsewhere.
 *
 * @param config - `undefined` if the API server has none.
 */
export function matchKey(config: EncryptionConfig | undefined, need: EncryptionNeed): KeyMatch {
  const providers = providersFor(config, need.path);
  if (need.key === NO_ENCRYPTION) {
    const readsPlain = providers.length === 0 || providers.some(({ identity }) => identity);
    return readsPlain ? 'yes' : 'no';
  }
  const sample = Buffer.from(need.sample, 'base64');
  const results = providers.flatMap((provider) => tryProvider(provider, sample));
  if (results.length === 0) return 'no';
  return results.includes(true) ? 'yes' : 'other-secret';
}

/** The name of a resource comes before wildcards such as `*.apps` and `*.*`. */
function providersFor(config: EncryptionConfig | undefined, path: string): Provider[] {
  const resource = { path, type: undefined };
  const [plural = ''] = resourceName(resource).split('.');
  const entriesWith = (matches: (word: string) => boolean): Provider[] =>
    (config?.resources ?? []).flatMap(({ resources, providers }) =>
      resources.some(matches) ? providers : [],
    );
  const named = entriesWith((word) => isCalled(resource, word));
  if (named.length > 0) return named;
  return entriesWith((word) => word === '*.*' || isCalled(resource, word.replace(/^\*/, plural)));
}

/** @returns For each key with the name in the sample, whether it decrypts the sample. */
function tryProvider(provider: Provider, sample: Buffer): boolean[] {
  const { kms } = provider;
  if (kms) return dataBehind(sample, `kms:${kms.apiVersion ?? 'v1'}:${kms.name}`) === undefined ? [] : [true];
  return LOCAL_PROVIDERS.flatMap((kind) =>
    (provider[kind]?.keys ?? []).flatMap(({ name, secret }) => {
      const data = dataBehind(sample, `${kind}:v1:${name}`);
      return data === undefined ? [] : [decrypts(kind, Buffer.from(secret, 'base64'), data)];
    }),
  );
}

function dataBehind(sample: Buffer, key: string): Buffer | undefined {
  const prefix = Buffer.from(`k8s:enc:${key}:`);
  return prefix.equals(sample.subarray(0, prefix.length)) ? sample.subarray(prefix.length) : undefined;
}

function decrypts(kind: keyof typeof FIRST_BLOCK, secret: Buffer, data: Buffer): boolean {
  // Behind a very long name, only the name can be compared.
  if (data.length < NEEDED_BYTES) return true;
  const lengths = kind === 'secretbox' ? [32] : [16, 24, 32];
  return (
    lengths.includes(secret.length) && PLAIN_BEGINNING.test(FIRST_BLOCK[kind](secret, data).toString('hex'))
  );
}
