import { batchesOf, requestBytes } from './batches.ts';
import { compareKeys, type KeyClient } from './compare-keys.ts';
import { decideKey, type Decision, type DecisionRules } from './decide-key.ts';
import type { KeySource, SnapshotKey } from './key-source.ts';
import { PlannedWrites } from './planned-writes.ts';
import { rangesOf, tallySelection, type Selection } from './selection.ts';

export interface RestoreKeysRules extends DecisionRules {
  /** Write keys that had a lease, but without the lease. Otherwise skip them. */
  readonly leased: boolean;
}

/** The decision for one key. `leased`: it is skipped. `delete`: only the cluster has it. */
export type KeyPlan = SnapshotKey & { readonly decision: Decision | { readonly kind: 'leased' | 'delete' } };

export type KeyCounts = Readonly<Record<KeyPlan['decision']['kind'], number>>;

export interface RestoreKeysPlan {
  readonly counts: KeyCounts;
  /** Number of keys to write that had a lease. */
  readonly leaseless: number;
  /** Total size of the values to write. */
  readonly valueBytes: number;
  readonly writes: PlannedWrites;
  /** How many selected keys only the cluster has, and keeps. */
  readonly newerCount?: number;
  /** Selected keys and prefixes that match no key in the snapshot. */
  readonly unmet: Selection;
}

export interface Planning {
  readonly source: KeySource;
  readonly etcd: KeyClient;
  readonly rules: RestoreKeysRules;
  /** Called for every selected key, in key order. */
  readonly onKey?: (key: KeyPlan) => Promise<void>;
}

/**
 * Compares the selected keys in snapshot and cluster, and decides what to do with each. Writes
 * nothing.
 *
 * @throws {AgentError} The errors of `KeySource` and `EtcdClient`.
 */
export async function planRestoreKeys(
  selection: Selection,
  planning: Planning,
  signal: AbortSignal,
): Promise<RestoreKeysPlan> {
  const { source, rules } = planning;
  const tally = tallySelection(selection);
  const plan = new PlanBuilder();
  const keys = source.keys(rangesOf(selection), signal);
  const bytesOf = ({ key, valueSizeBytes }: SnapshotKey): number => requestBytes(key.length, valueSizeBytes);
  for await (const batch of batchesOf(keys, bytesOf)) {
    for (const { key } of batch) tally.met(key);
    const wanted = batch.filter(({ lease }) => lease === 0n || rules.leased);
    const toCompare = wanted.map((key) => ({ key: key.key, value: () => source.read(key).value }));
    const compared = await compareKeys(planning.etcd, toCompare, signal);
    const clusterKeys = new Map(wanted.map((key, index) => [key, compared[index]]));
    for (const key of batch) {
      const found = clusterKeys.get(key);
      const decided: KeyPlan = {
        ...key,
        decision: found === undefined ? { kind: 'leased' } : decideKey(key, found, rules),
      };
      plan.add(decided);
      await planning.onKey?.(decided);
    }
  }
  return { ...plan.result(), unmet: tally.unmet };
}

export class PlanBuilder {
  readonly #writes = new PlannedWrites();
  readonly #counts = { create: 0, unchanged: 0, overwrite: 0, conflict: 0, present: 0, leased: 0, delete: 0 };
  #leaseless = 0;
  #valueBytes = 0;

  add({ decision, lease, valueSizeBytes, modRevision, sub }: KeyPlan): void {
    this.#counts[decision.kind] += 1;
    if (decision.kind === 'delete')
      this.#writes.add({ modRevision, sub, guardRevision: modRevision, isDeletion: true });
    if (decision.kind === 'create' || decision.kind === 'overwrite') {
      const guardRevision = decision.kind === 'create' ? 0 : decision.modRevision;
      this.#writes.add({ modRevision, sub, guardRevision });
      this.#valueBytes += valueSizeBytes;
      if (lease !== 0n) this.#leaseless += 1;
    }
  }

  result(): Omit<RestoreKeysPlan, 'unmet'> {
    return {
      counts: this.#counts,
      leaseless: this.#leaseless,
      valueBytes: this.#valueBytes,
      writes: this.#writes,
    };
  }
}
