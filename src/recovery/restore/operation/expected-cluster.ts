import { majorityOf } from '../../../base/majority.ts';
import type {
  OperationDecision,
  PlanHost,
  UndoDecision,
  UndoHost,
  PlanDecision,
} from '../../../formats/recovery/plan.ts';

type HostAction = Pick<PlanHost, 'agent'> & { readonly action?: UndoHost['action'] };

/**
 * Returns the hosts whose etcd is a member of the resulting cluster. In a restore, these are all
 * hosts. In an undo, these are the hosts with the action `swap`.
 */
export function memberHosts({ hosts }: Pick<OperationDecision, 'hosts'>): readonly PlanHost[] {
  return hosts.filter(isServing);
}

export function isServing(host: HostAction): boolean {
  return actionOf(host) === 'swap';
}

/**
 * Returns what the operation does with the data on a host. A restore swaps the data on all hosts.
 */
export function actionOf({ action = 'swap' }: HostAction): UndoHost['action'] {
  return action;
}

/**
 * Returns the quorum of the resulting cluster. An undo returns to an old cluster, which can have
 * voting members on hosts outside the plan.
 */
export function quorumOf({
  hosts,
  returnsTo,
}: {
  readonly hosts: readonly unknown[];
  readonly returnsTo?: Pick<UndoDecision['returnsTo'], 'members'>;
}): number {
  const voters = returnsTo?.members.filter(({ isLearner }) => isLearner !== true);
  return majorityOf((voters ?? hosts).length);
}

/** Returns the peer URLs of each member that the resulting cluster must list. */
export function expectedPeerUrls(decided: OperationDecision): (readonly string[])[] {
  const members = 'undoes' in decided ? decided.returnsTo.members : decided.hosts;
  return members.map(({ peerUrls }) => peerUrls);
}

type Restored = Pick<PlanDecision, 'snapshot' | 'revisions'>;

/**
 * Returns the first revision of the resulting cluster. After a restore, this is the revision of the
 * snapshot, or the higher revision from the plan. After an undo, the cluster has at least the
 * revision of the most advanced database.
 */
export function expectedRevision(decided: Restored | OperationDecision): number {
  if ('undoes' in decided) return decided.returnsTo.revision;
  const { snapshot, revisions } = decided;
  return revisions?.action === 'bump' ? revisions.to : snapshot.revision;
}

/**
 * Returns the lowest revision that a member can have after its start. After an undo, a member can
 * lag behind the others until Raft replicates the missing entries.
 */
export function firstRevision(decided: OperationDecision, agent: string): number {
  if (!('undoes' in decided)) return expectedRevision(decided);
  const host = decided.hosts.find((each) => each.agent === agent);
  return host?.action === 'swap' ? host.revision : 0;
}
