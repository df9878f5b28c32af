import { identifyCluster, type NewCluster } from '../../../etcd/data-directory/restored-cluster.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import type { OperationDecision, PlanDecision, RestorePlan } from '../../../formats/recovery/plan.ts';

/** The cluster and member IDs after an operation. The acceptance gate compares them with etcd. */
export interface ExpectedIdentity {
  readonly clusterId: string;
  /** Member ID by agent. */
  readonly memberIds: ReadonlyMap<string, string>;
}

/**
 * Returns the IDs that the cluster has after an operation. For a restore, derives them as etcd
 * does. For an undo, returns the IDs from the WAL of the set-aside data.
 */
export function expectedIdentity(decided: RestoredCluster | OperationDecision): ExpectedIdentity {
  if (!('undoes' in decided)) return derivedIdentity(decided);
  const swapped = decided.hosts.flatMap((host) =>
    host.action === 'swap' ? [[host.agent, host.memberId] as const] : [],
  );
  return { clusterId: decided.returnsTo.clusterId, memberIds: new Map(swapped) };
}

type RestoredCluster = Pick<PlanDecision, 'clusterToken' | 'hosts'>;

function derivedIdentity({ clusterToken, hosts }: RestoredCluster): ExpectedIdentity {
  const { clusterId, members } = identifyCluster(newClusterOf({ clusterToken, hosts }));
  const idByName = new Map(members.map(({ name, id }) => [name, id]));
  return {
    clusterId,
    memberIds: new Map(hosts.map(({ agent, memberName }) => [agent, idByName.get(memberName) ?? ''])),
  };
}

/** Returns the cluster that a restore creates. */
export function newClusterOf({ clusterToken, hosts }: RestoredCluster): NewCluster {
  return {
    token: clusterToken,
    members: hosts.map(({ memberName, peerUrls }) => ({ name: memberName, peerUrls })),
  };
}

/**
 * Returns the generation that a finished operation created. All of it comes from the plan, so it is
 * the same on every host, except for `finishedAt`.
 */
export function generationOf({ decided }: Pick<RestorePlan, 'decided'>, finishedAt: string): Generation {
  const { operation, supersedes, snapshot, revisions, hosts } = decided;
  const { clusterId, memberIds } = expectedIdentity(decided);
  return {
    operation,
    clusterId,
    ...(supersedes === undefined ? {} : { parentClusterId: supersedes.clusterId }),
    ...(supersedes?.memberIds === undefined ? {} : { supersededMemberIds: supersedes.memberIds }),
    members: hosts.map(({ agent, memberName, peerUrls }) => ({
      agent,
      id: memberIds.get(agent) ?? '',
      name: memberName,
      peerUrls,
    })),
    source: snapshot.clusterId ?? 'unknown',
    ...(snapshot.history && { sourceOrigin: snapshot.history.origin }),
    restoredRevision: snapshot.revision,
    ...(revisions?.action === 'bump' ? { revisionBump: revisions.by } : {}),
    snapshotId: snapshot.id,
    finishedAt,
  };
}
