import { diffKeys, isRepairable, type KeyDifference } from '../../etcd/mvcc/live-keys/diff-keys.ts';
import type { LiveKey } from '../../etcd/mvcc/live-keys/live-key.ts';
import { batchesOf, requestBytes } from './batches.ts';
import { compareKeys } from './compare-keys.ts';
import type { ClusterKey } from './decide-key.ts';
import type { KeySource } from './key-source.ts';
import { PlanBuilder, type KeyPlan, type Planning, type RestoreKeysPlan } from './plan-restore-keys.ts';

interface RepairPlanning extends Pick<Planning, 'etcd' | 'onKey'> {
  /** The keys with the hashes of their values: as they shall be, and as a restore wrote them. */
  readonly right: AsyncGenerator<LiveKey>;
  readonly wrong: AsyncGenerator<LiveKey>;
  readonly readWrong: KeySource['read'];
}

/**
 * Plans to correct the keys in which two snapshots differ. Leaves each key that the cluster no
 * longer has as the wrong snapshot has it. Writes nothing.
 *
 * @throws {AgentError} The errors of both snapshots and of `EtcdClient`.
 */
export async function planRepair(planning: RepairPlanning, signal: AbortSignal): Promise<RestoreKeysPlan> {
  const { etcd, right, wrong, readWrong, onKey } = planning;
  const plan = new PlanBuilder();
  const bytesOf = (each: KeyDifference): number =>
    requestBytes(keyOf(each).key.length, keyOf(each).valueSizeBytes);
  for await (const batch of batchesOf(differing(diffKeys(right, wrong)), bytesOf)) {
    const asked = batch.map((each) => ({
      key: keyOf(each).key,
      value: () => ('after' in each ? readWrong(each.after).value : Buffer.of()),
    }));
    const found = await compareKeys(etcd, asked, signal);
    for (const [place, difference] of batch.entries()) {
      const decided = decideRepair(difference, found[place] ?? { kind: 'absent' });
      plan.add(decided);
      await onKey?.(decided);
    }
  }
  return { ...plan.result(), leaseless: 0, unmet: { keys: [], prefixes: [] } };
}

async function* differing(all: AsyncIterable<KeyDifference>): AsyncGenerator<KeyDifference> {
  for await (const each of all) if (each.kind !== 'same' && each.kind !== 'rewritten') yield each;
}

function keyOf(difference: KeyDifference): LiveKey {
  return 'after' in difference ? difference.after : difference.before;
}

function decideRepair(difference: KeyDifference, found: ClusterKey): KeyPlan {
  const key = keyOf(difference);
  if (!isRepairable(difference)) return { ...key, decision: { kind: 'leased' } };
  if (found.kind === 'absent' && difference.kind === 'removed')
    return { ...key, decision: { kind: 'create' } };
  const modRevision = found.kind === 'present' ? found.modRevision : 0;
  if (
    found.kind === 'absent' ||
    !found.sameValue ||
    modRevision !== key.modRevision ||
    difference.kind === 'removed'
  )
    return { ...key, decision: { kind: 'present', modRevision, newer: 'cluster' } };
  return difference.kind === 'added'
    ? { ...key, decision: { kind: 'delete' } }
    : { ...difference.before, decision: { kind: 'overwrite', modRevision, newer: 'unknown' } };
}
