import { shownName } from '../../etcd/kubernetes/resources.ts';
import { finding, type NamespaceFinding } from './finding.ts';
import type { LiveObjects } from './live-objects.ts';
import type { PlannedObject } from './plan-namespace.ts';

/**
 * Names the encryption keys that the API server may have lost since the snapshot. With one value that it
 * cannot decrypt, it can list no object of that kind. etcd shows only which keys other objects use.
 */
export async function* checkEncryption(
  objects: readonly PlannedObject[],
  live: LiveObjects,
): AsyncGenerator<NamespaceFinding> {
  const encrypted = objects.filter(({ encryptionKey }) => encryptionKey !== undefined);
  for (const path of new Set(encrypted.map((object) => object.path))) {
    const ofPath = encrypted.filter((object) => object.path === path);
    const unused = new Map(ofPath.map((object) => [object.encryptionKey, object]));
    let usesOtherKey = false;
    for await (const { encryptionKey } of live.list(path)) {
      usesOtherKey ||= encryptionKey !== undefined;
      unused.delete(encryptionKey);
      if (unused.size === 0) break;
    }
    for (const [name = '', object] of unused) {
      const needs = `needs the encryption key ${shownName(name)}`;
      yield usesOtherKey
        ? finding('other-key', object, `${needs}, but the cluster uses other keys`)
        : finding('key', object, `${needs} in the API server`);
    }
  }
}
