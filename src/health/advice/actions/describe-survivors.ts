import { formatCount, formatList } from '../../../base/text/units.ts';
import { refusesSnapshots } from '../../../etcd/client/grpc-calls/snapshot-stream.ts';
import { isPointSnapshot } from '../../../formats/snapshot/point-snapshot.ts';
import type { ClusterStatus, HostSummary } from '../../../formats/status/cluster-status.ts';
import type { EtcdAccess } from '../../../formats/status/host-vitals.ts';
import type { ClusterAssessment } from '../../assessment/assess-cluster.ts';
import {
  hasDataOf,
  isWipedHost,
  runsLearner,
  type ClusterEvidence,
  type HostEvidence,
} from '../../assessment/members/evidence.ts';
import { strayText } from '../../assessment/members/find-strays.ts';
import { quorumOfMember } from '../../assessment/members/member-quorum.ts';
import type { Advice } from '../commands/advice.ts';

type Evidence = Pick<ClusterEvidence, 'hosts' | 'silent'>;

/**
 * Returns what is known and what is not, while hosts do not answer and no member is seen to serve. Pure.
 *
 * @param why - Why the quorum is unknown.
 */
export function describeSurvivors(
  { hosts, silent, openUrls }: ClusterEvidence,
  why: string,
): Pick<ClusterStatus, 'headline' | 'doubt'> {
  const names = formatList(silent.map(({ agent }) => agent));
  const absent = silent.filter(({ mismatch }) => mismatch === undefined).map(({ agent }) => agent);
  const reinstalled = [...new Set(silent.flatMap(({ mismatch }) => mismatch?.reinstalled ?? []))];
  const saysNoMore =
    openUrls.length === 0 && hosts.every((host) => quorumOfMember(host.etcd) === 'no' || runsLearner(host));
  return {
    headline: [
      ...hosts.map(stateText),
      ...sentenceAbout(reinstalled, 'was reinstalled', 'were reinstalled'),
      ...sentenceAbout(absent, 'does not answer', 'do not answer'),
    ].join(' '),
    doubt: saysNoMore
      ? `It is unknown whether the cluster works: etcd can still run on ${names}.`
      : `It is unknown whether the cluster works: ${why}.`,
  };
}

function sentenceAbout(names: readonly string[], ofOne: string, ofSeveral: string): string[] {
  return names.length === 0 ? [] : [`${formatList(names)} ${names.length === 1 ? ofOne : ofSeveral}.`];
}

function revisionText({ etcd, data }: HostEvidence): string {
  const revision = etcd?.revision ?? data?.revision;
  return revision === undefined ? '' : ` at revision ${formatCount(revision)}`;
}

function stateText(host: HostEvidence): string {
  const { agent, etcd, found } = host;
  if (host.stray !== undefined) return `${strayText(agent)}.`;
  if (isWipedHost(host)) return `${agent} is wiped.`;
  const at = revisionText(host);
  if (runsLearner(host)) return `${agent} runs as a learner${at}.`;
  if (quorumOfMember(etcd) === 'no') return `${agent} runs without quorum${at}.`;
  if (etcd !== undefined) return `${agent} runs${at}, and shows no quorum.`;
  if (found === 'running') return `${agent} runs${at}, but its agent cannot ask it.`;
  return `etcd on ${agent} is down${at}.`;
}

/**
 * Returns the advice to save the member with the newest data, because it can be the last one. Nothing if that was done
 * after the other hosts fell silent. An older snapshot of the same revision can lack users and roles.
 */
export function saveSurvivor(
  { hosts }: Evidence,
  { clusterId, newest }: ClusterAssessment,
  {
    summaries,
    silentSinceMs,
  }: { readonly summaries: readonly HostSummary[]; readonly silentSinceMs: number },
): Advice[] {
  const holders = hosts.filter((host) => clusterId !== undefined && hasDataOf(host, clusterId));
  const survivor = holders.find(({ agent }) => agent === newest?.agent) ?? holders[0];
  if (survivor === undefined) return [];
  const { agent, snapshots } = survivor;
  const isSaved = snapshots.some(
    (snapshot) =>
      snapshot.agent === agent &&
      snapshot.kind !== 'imported' &&
      !isPointSnapshot(snapshot) &&
      snapshot.grade !== 'failed' &&
      Date.parse(snapshot.takenAt) >= silentSinceMs,
  );
  if (isSaved) return [];
  const access = summaries.find((summary) => summary.agent === agent)?.vitals?.access;
  return [
    {
      action: 'start',
      hosts: [agent],
      what: `first, on ${agent}: save its data, because it can be the last copy`,
      command: { name: canStream(survivor, access) ? 'snapshot save' : 'snapshot copy' },
    },
  ];
}

/** Without quorum, etcd cannot check a password. A stream also lacks the writes that are only in the log. */
function canStream({ etcd, data }: HostEvidence, access: EtcdAccess | undefined): boolean {
  if (etcd === undefined || access === undefined || access.auth !== undefined || refusesSnapshots(etcd))
    return false;
  return (data?.revisionAtMost ?? 0) <= etcd.revision;
}
