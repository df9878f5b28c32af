import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import type { EtcdClient } from '../../../src/etcd/client/client.ts';

/** A key and its new value. Without a value, the key was deleted. */
export type Change = readonly [key: string, value?: Buffer];

// kube-apiserver 1.34.3 wrote these values in a throw-away kubeadm cluster. It stored custom objects as
// CBOR (the feature gate CBORServingAndStorage), and encrypted Secrets with a key that no longer exists.
// The file has a part of the output of `etcdctl get --prefix ''` and `etcdctl watch`, with values in base64.
const recorded = JSON.parse(
  gunzipSync(readFileSync(new URL('recorded.json.gz', import.meta.url))).toString(),
) as Record<'objects' | 'deletion' | 'otherService', [string, string?][]>;

function changesOf(part: keyof typeof recorded): Change[] {
  return recorded[part].map(([key, value]) =>
    value === undefined ? [key] : [key, Buffer.from(value, 'base64')],
  );
}

/** The namespaces `shop` and `shop2`, and some objects outside of them. */
export const OBJECTS = changesOf('objects');
/** What `kubectl delete namespace shop` did to them. The first change makes the namespace Terminating. */
export const DELETION = changesOf('deletion');
/** `default/other`, with the address and the health check port of `shop/web`. */
export const OTHER_SERVICE = changesOf('otherService');

/** @param name - A key of `OBJECTS` without `/registry/`. */
export function recordedValue(name: string): Buffer {
  const [, value] = OBJECTS.find(([key]) => key === `/registry/${name}`) ?? [];
  if (value === undefined) throw new Error(`${name} was not recorded`);
  return value;
}

/** An object in JSON, as an API server stores it with `--storage-media-type=application/json`. */
export function jsonObject(type: `${string} ${string}`, metadata: object, spec: object = {}): Buffer {
  const [apiVersion, kind] = type.split(' ');
  return Buffer.from(JSON.stringify({ apiVersion, kind, metadata, spec }));
}

/** Each change gets its own revision. */
export async function applyChanges(client: EtcdClient, changes: readonly Change[]): Promise<void> {
  const { signal } = new AbortController();
  for (const [key, value] of changes) {
    await (value === undefined ? client.deleteRange({ key }, signal) : client.put({ key, value }, signal));
  }
}
