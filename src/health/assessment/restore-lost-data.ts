import type { Proposal } from '../../formats/restore-plan.ts';
import { PLAN_COMMAND } from './commands.ts';
import type { HostEvidence } from './evidence.ts';
import {
  findSnapshotAhead,
  SNAPSHOT_AHEAD_COMMAND,
  snapshotAheadText,
  type CurrentMember,
} from './find-snapshot-ahead.ts';

/**
 * Returns a restore if a snapshot or a stopped member has newer data than the running cluster. The cluster has then lost
 * data: for example, wiped hosts formed an empty cluster with the old ID.
 */
export function restoreLostData(
  serving: readonly HostEvidence[],
  hosts: readonly HostEvidence[],
): Proposal | undefined {
  const [{ etcd } = {}] = serving.toSorted((a, b) => (b.etcd?.revision ?? 0) - (a.etcd?.revision ?? 0));
  if (etcd === undefined) return undefined;
  const proposal: Omit<Proposal, 'what'> = {
    action: 'restore',
    hosts: hosts.map(({ agent }) => agent),
    loss: 'the writes since the cluster lost its data',
  };
  const snapshots = hosts.flatMap((host) => host.snapshots);
  const snapshot = findSnapshotAhead(etcd, snapshots);
  const member = findMemberAhead(etcd, hosts);
  if (member !== undefined && member.revision > (snapshot?.revision ?? 0)) {
    const { agent, revision } = member;
    return {
      ...proposal,
      what: `the cluster has lost data: it is at revision ${etcd.revision}, but the stopped member of ${agent} has revision ${revision} of the same cluster. Keep its data`,
      command: `${PLAN_COMMAND} --discard-current --from-member ${agent} --skip-hash-check --reason 'lost data'`,
    };
  }
  return (
    snapshot && {
      ...proposal,
      what: snapshotAheadText(snapshot, etcd.revision),
      command: SNAPSHOT_AHEAD_COMMAND,
    }
  );
}

/** Returns the stopped member with the highest committed revision, if the running cluster does not have it. */
function findMemberAhead(
  { clusterId, revision }: CurrentMember,
  hosts: readonly HostEvidence[],
): { readonly agent: string; readonly revision: number } | undefined {
  const [newest] = hosts
    .flatMap(({ agent, etcd, data }) =>
      etcd === undefined && data?.clusterId === clusterId
        ? [{ agent, revision: data.committedRevision ?? 0 }]
        : [],
    )
    .sort((a, b) => b.revision - a.revision);
  return newest !== undefined && newest.revision > revision ? newest : undefined;
}
