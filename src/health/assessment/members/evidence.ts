import type { KeyMismatch } from '../../../base/errors/key-mismatch.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import { hasWrites, isBlank } from './member-logs.ts';
import { quorumOfMember } from './member-quorum.ts';

/** The facts from one host that the assessment uses. */
export type HostEvidence = Pick<
  HostFacts,
  | 'agent'
  | 'memberName'
  | 'peerUrls'
  | 'found'
  | 'etcd'
  | 'etcdProblem'
  | 'isEtcdSilent'
  | 'refusesAsLearner'
  | 'skipsFsync'
  | 'clusterId'
  | 'memberId'
  | 'data'
  | 'dataProblem'
  | 'isLogMissing'
  | 'isWiped'
  | 'configuredMembers'
  | 'usesTokens'
  | 'followsLog'
  | 'knownMembers'
  | 'peerMembers'
  | 'problems'
  | 'generations'
  | 'histories'
  | 'disputes'
  | 'snapshots'
  | 'snapshotAuth'
> & {
  /** The cluster that etcd founded after the host lost its data. Only `withStraysWiped` sets it. */
  readonly stray?: { readonly revision: number; readonly hasWrites: boolean };
};

/** All facts about a cluster, as collected by one agent. */
export interface ClusterEvidence {
  /** One entry for each agent that answered. */
  readonly hosts: readonly HostEvidence[];
  /** Agents that could not be asked, and why. */
  readonly silent: readonly SilentHost[];
  /** URLs of members without an answering agent that accepted a connection from any host. */
  readonly openUrls: readonly string[];
  /** Agents and members that the operator declared dead (`--without`). */
  readonly declaredDead: readonly string[];
}

/** Returns the cluster of the running member. If etcd does not answer, the cluster of the data on disk. */
export function clusterOfHost({
  etcd,
  clusterId,
}: Pick<HostEvidence, 'etcd' | 'clusterId'>): string | undefined {
  return etcd?.clusterId ?? clusterId;
}

/** Returns the member ID of the running member. If etcd does not answer, the ID in the data on disk. */
export function memberIdOf({ etcd, memberId }: Pick<HostEvidence, 'etcd' | 'memberId'>): string | undefined {
  return etcd?.memberId ?? memberId;
}

/** Whether the host has data of this cluster. */
export function hasDataOf(host: HostEvidence, clusterId: string | undefined): boolean {
  return host.found !== 'absent' && host.isLogMissing !== true && clusterOfHost(host) === clusterId;
}

/** Whether the host has no data, or only what etcd creates by itself on an empty disk. */
export function hasNothing({ found, isWiped, data }: HostEvidence): boolean {
  return found === 'absent' || isWiped === true || (data !== undefined && !hasWrites(data));
}

/** Whether the host has no data, or only a log that never had a leader. */
export function isWipedHost({ found, isWiped, data }: HostEvidence): boolean {
  return found === 'absent' || isWiped === true || (data !== undefined && isBlank(data));
}

/** Whether a learner runs on the host. */
export function runsLearner({
  etcd,
  refusesAsLearner,
}: Pick<HostEvidence, 'etcd' | 'refusesAsLearner'>): boolean {
  return etcd?.isLearner === true || refusesAsLearner === true;
}

/** Returns the hosts whose members take part in a working quorum. */
export function servingHosts<T extends Pick<HostFacts, 'etcd'>>(hosts: readonly T[]): T[] {
  return hosts.filter(({ etcd }) => quorumOfMember(etcd) === 'yes');
}

/** A statement with its source, or the reason why the answer is unknown. Unknown never means "no". */
export type Answer<T> = { readonly value: T; readonly source: string } | { readonly unknown: string };

/** A host whose agent gave no facts. */
export interface SilentHost {
  readonly agent: string;
  readonly message: string;
  /** The agent runs, but its release is too old. */
  readonly isOutdated?: true;
  /** The agent runs, but a new key on one side prevents the link. */
  readonly mismatch?: KeyMismatch;
}
