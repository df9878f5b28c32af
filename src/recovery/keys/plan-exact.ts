import { AgentError } from '../../base/errors/agent-error.ts';
import { DEFAULT_PREFIX, parseObjectKey, PATHS } from '../../etcd/kubernetes/object-key.ts';
import { keyText } from '../../etcd/mvcc/changes/key-text.ts';
import { diffKeys, type KeyDifference } from '../../etcd/mvcc/live-keys/diff-keys.ts';
import type { LiveKey } from '../../etcd/mvcc/live-keys/live-key.ts';
import { decideKey, type DecisionRules } from './decide-key.ts';
import { PlanBuilder, type KeyPlan, type Planning, type RestoreKeysPlan } from './plan-restore-keys.ts';
import { tallySelection, type Selection } from './selection.ts';

interface ExactPlanning extends Pick<Planning, 'onKey' | 'rules'> {
  /** The selected keys with the hashes of their values: as they shall be, and as they are. */
  readonly wanted: AsyncGenerator<LiveKey>;
  readonly present: AsyncGenerator<LiveKey>;
  readonly selection: Selection;
  /** From `findPrefixes`. */
  readonly kubernetesPrefixes: readonly string[];
}

const KUBERNETES_PATHS: readonly string[] = Object.values(PATHS);

/**
 * Plans the writes and deletions that make some keys what they were. Writes nothing.
 *
 * @throws {AgentError} `USAGE` for a key of Kubernetes, and the errors of both sides.
 */
export async function planExact({
  selection,
  wanted,
  present,
  kubernetesPrefixes,
  rules,
  onKey,
}: ExactPlanning): Promise<RestoreKeysPlan> {
  const plan = new PlanBuilder();
  const tally = tallySelection(selection);
  for await (const difference of diffKeys(wanted, present)) {
    const decided = decideExactly(difference, rules);
    refuseKubernetes(decided.key, kubernetesPrefixes);
    tally.met(decided.key);
    plan.add(decided);
    await onKey?.(decided);
  }
  return { ...plan.result(), unmet: tally.unmet };
}

function decideExactly(difference: KeyDifference, rules: DecisionRules): KeyPlan {
  if (difference.kind === 'added')
    return { ...difference.after, decision: { kind: difference.after.lease === 0n ? 'delete' : 'leased' } };
  const { before } = difference;
  if (difference.kind === 'removed')
    return { ...before, decision: { kind: before.lease === 0n ? 'create' : 'leased' } };
  const { lease, modRevision } = difference.after;
  if (before.lease !== 0n || lease !== 0n) return { ...before, decision: { kind: 'leased' } };
  const found = { kind: 'present', modRevision, sameValue: difference.kind !== 'changed' } as const;
  return { ...before, decision: decideKey(before, found, { ...rules, overwrite: true }) };
}

function refuseKubernetes(key: Buffer, prefixes: readonly string[]): void {
  const text = key.toString('latin1');
  const isKnown = KUBERNETES_PATHS.includes(parseObjectKey(text, DEFAULT_PREFIX)?.path ?? '');
  if (isKnown || prefixes.some((prefix) => text.startsWith(prefix)))
    throw new AgentError(
      'USAGE',
      `--exact refuses keys of Kubernetes such as ${keyText(key)}, because deleting them would bypass finalizers. Use --overwrite, and delete newer objects with kubectl. Nothing was written`,
    );
}
