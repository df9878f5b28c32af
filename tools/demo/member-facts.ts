import type { LabCluster, LabHost } from '../../test/support/lab-cluster.ts';
import { keyName } from './client.ts';

/** The data of a member, as etcdctl reports it. */
export interface MemberFacts {
  readonly clusterId: string;
  readonly revision: string;
  /** The hash of all keys and revisions. */
  readonly hashKv: string;
}

/** Returns the cluster ID, the revision and HashKV of a member. */
export async function memberFacts(lab: LabCluster, host: LabHost): Promise<MemberFacts> {
  const status = await lab.ctl(host, 'endpoint', 'status', '-w', 'json');
  const hash = await lab.ctl(host, 'endpoint', 'hashkv', '-w', 'json');
  return {
    clusterId: BigInt(numberIn(status, 'cluster_id')).toString(16),
    revision: numberIn(status, 'revision'),
    hashKv: numberIn(hash, 'hash'),
  };
}

/** Counts the keys `key-000000` to `key-(count - 1)` with a linearizable read. */
export async function countKeys(lab: LabCluster, host: LabHost, count: number): Promise<number> {
  // etcd counts all keys of the range, whatever the limit is.
  const range = [keyName(0), keyName(count), '--limit', '1'];
  const text = await lab.ctl(host, 'get', ...range, '-w', 'json');
  // etcd omits the field if there are no keys.
  return Number(/"count":(\d+)/.exec(text)?.[1] ?? 0);
}

/** Reads a number from JSON as text, because `JSON.parse` rounds 64-bit numbers. */
function numberIn(json: string, field: string): string {
  const found = new RegExp(`"${field}":(\\d+)`).exec(json)?.[1];
  if (found === undefined) throw new Error(`the output of etcdctl lacks ${field}: ${json}`);
  return found;
}
