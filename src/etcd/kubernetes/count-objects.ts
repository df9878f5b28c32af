import type { PageFile } from '../bbolt/page-file.ts';
import { etcdBucket } from '../mvcc/buckets/etcd-bucket.ts';
import { rangeOfPrefix } from '../mvcc/changes/key-range.ts';
import { readChange } from '../mvcc/changes/keyspace-entries.ts';
import { liveKeys } from '../mvcc/live-keys/live-keys.ts';
import { MAX_RESOURCES, typeIn } from './catalog.ts';
import { parseObjectKey, type ObjectKey } from './object-key.ts';
import { kindName, resourceName, shownName } from './resources.ts';
import { isEncrypted, type ObjectType } from './stored-object.ts';
import { valueOfChange } from './visit-changes.ts';

const MAX_NAMESPACES = 50_000;

interface Sum {
  objects: number;
  valueBytes: number;
}

export interface KindCount extends Readonly<Sum> {
  readonly resource: string;
  /** Absent if no value is readable. */
  readonly kind?: string;
  readonly encrypted: number;
}

/** All texts are safe to print. The lists begin with the most objects. */
export interface ObjectCounts {
  readonly etcdPrefix: string;
  readonly objects: number;
  readonly clusterScoped: number;
  readonly kinds: readonly KindCount[];
  readonly namespaces: readonly (Readonly<Sum> & { readonly namespace: string })[];
  /** `false` if there are too many kinds or namespaces to list all. */
  readonly isComplete: boolean;
}

/**
 * Counts the objects at the newest revision.
 *
 * @throws {AgentError} The errors of `liveKeys`.
 */
export async function countObjects(
  file: PageFile,
  { prefix, scratchDirectory }: { readonly prefix: string; readonly scratchDirectory: string },
  signal: AbortSignal,
): Promise<ObjectCounts> {
  const bucket = etcdBucket(file, 'key');
  const tally = new Tally();
  const ranges = [rangeOfPrefix(Buffer.from(prefix, 'latin1'))];
  for await (const live of liveKeys(file, { ranges, scratchDirectory }, signal)) {
    const object = parseObjectKey(live.key.toString('latin1'), prefix);
    if (object !== undefined) tally.add(object, valueOfChange(readChange(bucket, live)));
  }
  return { etcdPrefix: shownName(prefix), ...tally.result() };
}

class Tally {
  readonly #kinds = new Map<string, Sum & { encrypted: number; type: ObjectType | undefined }>();
  readonly #namespaces = new Map<string, Sum>();
  readonly #totals = { objects: 0, clusterScoped: 0, isComplete: true };

  add({ path, namespace }: ObjectKey, value: Buffer): void {
    this.#totals.objects += 1;
    if (!this.#kinds.has(path) && this.#kinds.size < MAX_RESOURCES) {
      this.#kinds.set(path, { objects: 0, valueBytes: 0, encrypted: 0, type: undefined });
    }
    const kind = this.#kinds.get(path);
    this.#addTo(kind, value);
    if (kind !== undefined) {
      kind.type ??= typeIn(value);
      kind.encrypted += Number(isEncrypted(value));
    }
    if (namespace === undefined) {
      this.#totals.clusterScoped += 1;
      return;
    }
    if (!this.#namespaces.has(namespace) && this.#namespaces.size < MAX_NAMESPACES) {
      this.#namespaces.set(namespace, { objects: 0, valueBytes: 0 });
    }
    this.#addTo(this.#namespaces.get(namespace), value);
  }

  result(): Omit<ObjectCounts, 'etcdPrefix'> {
    const kinds = [...this.#kinds].map(([path, { type, ...sums }]) => {
      const kind = kindName({ path, type });
      return { resource: resourceName({ path, type }), ...(kind === undefined ? {} : { kind }), ...sums };
    });
    const namespaces = [...this.#namespaces].map(([name, sum]) => ({ namespace: shownName(name), ...sum }));
    return { ...this.#totals, kinds: kinds.sort(mostFirst), namespaces: namespaces.sort(mostFirst) };
  }

  #addTo(sum: Sum | undefined, value: Buffer): void {
    if (sum === undefined) {
      this.#totals.isComplete = false;
      return;
    }
    sum.objects += 1;
    sum.valueBytes += value.length;
  }
}

function mostFirst(a: Sum, b: Sum): number {
  return b.objects - a.objects;
}
