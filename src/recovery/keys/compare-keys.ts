import { AgentError } from '../../base/errors/agent-error.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { Operation, TransactionResult } from '../../etcd/client/grpc-calls/transaction.ts';
import type { ClusterKey } from './decide-key.ts';

export type KeyClient = Pick<EtcdClient, 'range' | 'txn'>;

/** A key from the snapshot. */
export interface KeyToCompare {
  readonly key: Buffer;
  /** Reads the value from the snapshot. */
  readonly value: () => Buffer;
}

/**
 * Compares keys from the snapshot with the running cluster, with linearizable reads. etcd compares
 * the values, so that only different values are transferred.
 *
 * @param wanted - Keys that fit into one request: see `batchesOf`.
 * @returns The results, in the order of `wanted`.
 * @throws {AgentError} The errors of `EtcdClient`.
 */
export async function compareKeys(
  etcd: KeyClient,
  wanted: readonly KeyToCompare[],
  signal: AbortSignal,
): Promise<ClusterKey[]> {
  const [first] = wanted;
  if (first === undefined) return [];
  if (wanted.length === 1) return [await compareKey(etcd, first, signal)];
  try {
    return await compareMany(etcd, wanted, signal);
  } catch (error) {
    // The cluster may have lower limits than etcd's defaults.
    if (!(error instanceof AgentError) || error.code !== 'ETCD_REQUEST_TOO_LARGE') throw error;
  }
  const middle = wanted.length >>> 1;
  return [
    ...(await compareKeys(etcd, wanted.slice(0, middle), signal)),
    ...(await compareKeys(etcd, wanted.slice(middle), signal)),
  ];
}

/**
 * Returns the mod revisions from `keyOnlyRange` operations, in order. 0 means that the key is
 * missing.
 */
export function modRevisionsOf({ results }: TransactionResult): number[] {
  return results.map((result) => (result.kind === 'range' ? (result.keyValues[0]?.modRevision ?? 0) : 0));
}

export function keyOnlyRange(key: Buffer): Operation {
  return { kind: 'range', key, keysOnly: true };
}

async function compareMany(
  etcd: KeyClient,
  wanted: readonly KeyToCompare[],
  signal: AbortSignal,
): Promise<ClusterKey[]> {
  const keys = wanted.map(({ key }) => key);
  const found = modRevisionsOf(await etcd.txn({ compare: [], success: rangesOf(keys) }, signal));
  const present = wanted
    .map(({ key, value }, index) => ({ key, value, index }))
    .filter(({ index }) => found[index] !== 0);
  const seen = new Map<number, ClusterKey>();
  await compareValues(etcd, present, { seen, signal });
  return wanted.map((_, index) => seen.get(index) ?? { kind: 'absent' });
}

interface Comparing {
  /** Results so far, by the index of the key. */
  readonly seen: Map<number, ClusterKey>;
  readonly signal: AbortSignal;
}

/**
 * Compares all values in one transaction. If any value differs, splits the keys in halves until the
 * different ones are found.
 */
async function compareValues(
  etcd: KeyClient,
  present: readonly (KeyToCompare & { readonly index: number })[],
  comparing: Comparing,
): Promise<void> {
  const { seen, signal } = comparing;
  const [first] = present;
  if (first === undefined) return;
  if (present.length === 1) {
    seen.set(first.index, await compareKey(etcd, first, signal));
    return;
  }
  const ranges = rangesOf(present.map(({ key }) => key));
  const compare = present.map(
    ({ key, value }) => ({ key, target: 'value', is: 'equal', to: value() }) as const,
  );
  // The transaction needs an operation. Otherwise etcd treats it as serializable and may use old
  // data from this member (etcd: server/etcdserver/v3_server.go, isTxnSerializable).
  const result = await etcd.txn({ compare, success: ranges, failure: ranges }, signal);
  const found = modRevisionsOf(result);
  const rest = present.filter((_, index) => found[index] !== 0);
  if (result.succeeded) {
    for (const [at, { index }] of present.entries()) {
      seen.set(index, { kind: 'present', modRevision: found[at] ?? 0, sameValue: true });
    }
  } else if (rest.length < present.length) {
    await compareValues(etcd, rest, comparing);
  } else {
    const middle = rest.length >>> 1;
    await compareValues(etcd, rest.slice(0, middle), comparing);
    await compareValues(etcd, rest.slice(middle), comparing);
  }
}

/** Reads the value, because a single value may be too large for a comparison request. */
async function compareKey(
  etcd: KeyClient,
  { key, value }: KeyToCompare,
  signal: AbortSignal,
): Promise<ClusterKey> {
  const [found] = (await etcd.range({ key }, signal)).keyValues;
  if (found === undefined) return { kind: 'absent' };
  return { kind: 'present', modRevision: found.modRevision, sameValue: found.value.equals(value()) };
}

function rangesOf(keys: readonly Buffer[]): Operation[] {
  return keys.map((key) => keyOnlyRange(key));
}
