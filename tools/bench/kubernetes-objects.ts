import { randomBytes, randomFillSync, randomInt } from 'node:crypto';
import { connectEtcd } from '../../src/etcd/client/client.ts';

const WRITERS = 4;
const PUTS_TOGETHER = 50;
const NAMESPACES = 200;

/** An object has half to twice the size of its kind. Events are twice as frequent as the others. */
const KINDS = [
  { name: 'pods', sizeBytes: 6000 },
  { name: 'events', sizeBytes: 600 },
  { name: 'events', sizeBytes: 600 },
  { name: 'configmaps', sizeBytes: 2000 },
  { name: 'secrets', sizeBytes: 3000 },
  { name: 'replicasets', sizeBytes: 4000 },
  { name: 'leases', sizeBytes: 400 },
] as const;

/** Puts `count` keys with the names and sizes of a Kubernetes cluster, in no order. */
export async function putKubernetesObjects(endpoint: string, count: number): Promise<void> {
  const etcd = connectEtcd({ endpoint, requestTimeoutMs: 60_000 });
  const { signal } = new AbortController();
  let left = count;
  async function putMore(): Promise<void> {
    while (left > 0) {
      const success = Array.from({ length: Math.min(left, PUTS_TOGETHER) }, nextPut);
      left -= success.length;
      await etcd.txn({ compare: [], success }, signal);
    }
  }
  try {
    await Promise.all(Array.from({ length: WRITERS }, putMore));
  } finally {
    etcd.close();
  }
}

function nextPut(): { kind: 'put'; key: string; value: Buffer } {
  const { name, sizeBytes } = KINDS[randomInt(KINDS.length)] ?? KINDS[0];
  const value = Buffer.alloc(randomInt(sizeBytes / 2, sizeBytes * 2));
  randomFillSync(value, 0, value.length >> 2);
  const key = `/registry/${name}/team-${randomInt(NAMESPACES)}/${randomBytes(8).toString('hex')}`;
  return { kind: 'put', key, value };
}
