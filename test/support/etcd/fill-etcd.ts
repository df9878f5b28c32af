import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '../../../src/etcd/client/client.ts';

const VALUE_BYTES = 64 * 1024;
const AT_A_TIME = 16;

/**
 * Writes `mebibytes` of random data to the keys `<prefix>0`, `<prefix>1`, …, and waits until they are
 * in the database: etcd writes it every 100 ms, and reports its old size until then. Returns the
 * number of keys.
 */
export async function fillEtcd(etcd: EtcdClient, mebibytes: number, prefix = 'fill-'): Promise<number> {
  const count = (mebibytes << 20) / VALUE_BYTES;
  const { signal } = new AbortController();
  let next = 0;
  async function putRest(): Promise<void> {
    while (next < count) {
      next += 1;
      await etcd.put({ key: prefix + String(next - 1), value: randomBytes(VALUE_BYTES) }, signal);
    }
  }
  await Promise.all(Array.from({ length: AT_A_TIME }, putRest));
  while ((await etcd.status(signal)).dbSizeBytes < mebibytes << 20) await sleep(20);
  return count;
}
