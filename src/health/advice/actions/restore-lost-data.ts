import { hasSameName } from '../../../backup/archive/piece-names.ts';
import { canBeLatest } from '../../../backup/catalog/verify/grade.ts';
import {
  awaitsDecision,
  historyIdOf,
  withoutEnded,
  type EndedHistory,
} from '../../../formats/cluster/history.ts';
import type { NextCommand, NextOptions } from '../../../formats/status/next-command.ts';
import { endedHistoriesOf } from '../../assessment/members/displaced-histories.ts';
import type { ClusterEvidence, HostEvidence } from '../../assessment/members/evidence.ts';
import { isRival } from '../../assessment/members/member-logs.ts';
import type { Advice } from '../commands/advice.ts';
import { memberOptions, planWith, REJOIN_COMMAND } from '../commands/commands.ts';
import {
  ACCEPT_HISTORY_COMMAND,
  endedText,
  historyOptions,
  longestFirst,
} from '../problems/history-problems.ts';
import { findSnapshotAhead, snapshotAheadText, type CurrentMember } from './find-snapshot-ahead.ts';

/**
 * Returns a restore if a snapshot or a stopped member has newer data than the running cluster. The cluster has then lost
 * data: for example, wiped hosts formed an empty cluster with the old ID.
 */
export function restoreLostData(
  serving: readonly HostEvidence[],
  { hosts, silent }: Pick<ClusterEvidence, 'hosts' | 'silent'>,
): Advice | undefined {
  const [{ etcd } = {}] = serving.toSorted((a, b) => (b.etcd?.revision ?? 0) - (a.etcd?.revision ?? 0));
  if (etcd === undefined) return undefined;
  const proposal: Omit<Advice, 'what'> = {
    action: 'restore',
    hosts: hosts.map(({ agent }) => agent),
    loss: 'the writes since the cluster lost its data',
  };
  const options = { '--without': silent.map(({ agent }) => agent), '--discard-current': true };
  // A member that founded the cluster anew and then caught up has another origin than the members beside which it serves.
  const origins = serving.map(({ data }) => data).filter((log) => log?.origin !== undefined);
  const ended = endedHistoriesOf(hosts, etcd.clusterId);
  const wanted = hosts.filter(
    ({ histories }) => !ended.some((each) => each.isAccepted && hasSameName(each, histories?.present)),
  );
  const rival = wanted.find(
    ({ data }) =>
      data?.clusterId === etcd.clusterId &&
      data.isNewLog !== true &&
      origins.length > 0 &&
      origins.every((log) => isRival(data, log)),
  );
  const keep = (agent: string): NextCommand => planWith({ ...options, ...memberOptions(agent, 'lost data') });
  const snapshot = findStoredLoss(etcd, hosts, ended);
  const member = findMemberAhead(etcd, wanted);
  if (member !== undefined && member.revision > (snapshot?.revision ?? 0)) {
    const { agent, revision } = member;
    return {
      ...proposal,
      what: `the cluster has lost data: it is at revision ${etcd.revision}, but the stopped member of ${agent} has revision ${revision} of the same cluster. Keep its data`,
      command: keep(agent),
    };
  }
  if (snapshot === undefined && rival !== undefined) {
    const what = `the cluster has lost data: it began again on empty disks, and ${rival.agent} has its earlier data. To keep the present data instead, run \`${REJOIN_COMMAND}\` on ${rival.agent}`;
    return { ...proposal, what, command: keep(rival.agent) };
  }
  return (
    snapshot && { ...proposal, what: snapshot.what, command: planWith({ ...options, ...snapshot.options }) }
  );
}

/** Returns the stored data that the cluster lacks, with options that keep their meaning. */
function findStoredLoss(
  etcd: CurrentMember,
  hosts: readonly HostEvidence[],
  ended: readonly EndedHistory[],
): { readonly revision: number; readonly what: string; readonly options: NextOptions } | undefined {
  const [open] = longestFirst(ended.filter(awaitsDecision));
  if (open !== undefined) {
    const what = `the cluster has lost data: it does not continue ${endedText(open)}. To keep the present data, run \`${ACCEPT_HISTORY_COMMAND}\`. Otherwise restore that history`;
    return { revision: open.revision, what, options: historyOptions(open) };
  }
  const snapshots = withoutEnded(
    hosts.flatMap((host) => host.snapshots),
    ended,
  );
  const ahead = findSnapshotAhead(etcd, snapshots);
  if (ahead === undefined) return undefined;
  const manifest = snapshots.find(({ id }) => id === ahead.id);
  // The log can continue the snapshot, but only an origin keeps it apart from the present one.
  const hasLog =
    manifest?.history?.origin !== undefined &&
    canBeLatest(manifest) &&
    hosts.every(({ followsLog }) => followsLog);
  const options = hasLog ? { '--history': historyIdOf(manifest) } : { '--snapshot': ahead.id };
  return { revision: ahead.revision, what: snapshotAheadText(ahead, etcd.revision), options };
}

/** Returns the stopped member with the highest committed revision, if the running cluster does not have it. */
export function findMemberAhead(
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
