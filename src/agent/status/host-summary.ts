import { createHash } from 'node:crypto';
import type { CopyState } from '../../backup/offsite/copy-upload/keep-copy-new.ts';
import type { AgentStatus } from '../../formats/methods/control.ts';
import type { HostFingerprint, HostSummary } from '../../formats/status/cluster-status.ts';
import type { HostVitals } from '../../formats/status/host-vitals.ts';
import { RESTART_MS } from '../../health/advice/describe-work.ts';
import { findOwnProblems } from '../../health/advice/problems/find-problems.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import { findOwnMember } from '../../health/survey/read-member.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { readHost } from './status.ts';
import { readOwnVitals } from './vitals.ts';

/** Returns what a person wants to know first about this host. */
export async function summarizeHost(parts: AgentParts, signal: AbortSignal): Promise<HostSummary> {
  const { status, vitals } = await readHost(parts, signal);
  const { agent, etcd, fence, snapshots } = status;
  const { newestVerifiedAt, newestBootedAt } = snapshots;
  const undated = undatedOf(snapshots, parts.offsite?.state);
  const offsiteDataAt = offsiteDataAtOf(parts, vitals);
  return {
    agent,
    member: fence?.state === 'superseded' ? 'fenced' : memberState(etcd),
    underWay: underWayOf(parts, etcd),
    ...(etcd.revision === undefined ? {} : { revision: etcd.revision }),
    ...(newestVerifiedAt === undefined ? {} : { newestVerifiedAt }),
    ...(newestBootedAt === undefined ? {} : { newestBootedAt }),
    testedAt: await lastTestedAt(parts),
    ...(undated.length === 0 ? {} : { undated }),
    ...(offsiteDataAt === undefined ? {} : { offsiteDataAt }),
    ...protectionOf(vitals),
    recovery: status.recovery,
    proof: proofWithoutRepair(vitals),
    activity: [...parts.activity.periods],
    vitals,
  };
}

/** When a status first found the member not serving, since it last served. */
const unwellSinceMs = new WeakMap<AgentParts['etcd'], number>();

function underWayOf(parts: AgentParts, etcd: AgentStatus['etcd']): HostSummary['underWay'] {
  const nowMs = parts.clock.now();
  const sinceMs = unwellSinceMs.get(parts.etcd) ?? nowMs;
  const serves = quorumOfMember(etcd) === 'yes' || etcd.isLearner === true;
  if (serves) unwellSinceMs.delete(parts.etcd);
  else unwellSinceMs.set(parts.etcd, sinceMs);
  if (parts.joins.isRunning) return 'joining';
  const isStarting = !serves && ['starting', 'running'].includes(etcd.process);
  return isStarting && Math.abs(nowMs - sinceMs) < RESTART_MS ? 'starting' : undefined;
}

/** Also counts the test restore before a restore, whose snapshot is from the cluster before. */
async function lastTestedAt({ catalog }: AgentParts): Promise<string | undefined> {
  const manifests = await catalog.list().catch(() => []);
  const tests = manifests.flatMap(({ grade, verifications }) => (grade === 'booted' ? verifications : []));
  return tests
    .flatMap(({ grade, at }) => (grade === 'booted' ? [at] : []))
    .sort()
    .at(-1);
}

/** A proof that needs a repair is a problem, and is shown as one. */
function proofWithoutRepair({ proof }: HostVitals): HostSummary['proof'] {
  return proof?.repair === undefined ? proof : undefined;
}

/** The uploader still remembers a copy that the check has found to be gone. */
function offsiteDataAtOf({ offsite }: AgentParts, { atRisk }: HostVitals): string | undefined {
  return atRisk?.what === 'everything' ? undefined : offsite?.state.dataAt;
}

/** Returns which of the newest snapshots have data of unknown age. */
function undatedOf(
  snapshots: AgentStatus['snapshots'],
  copy: CopyState = {},
): NonNullable<HostSummary['undated']> {
  const { newestVerified, newestVerifiedAt, newestBooted, newestBootedAt } = snapshots;
  return [
    ...(newestVerified !== undefined && newestVerifiedAt === undefined ? (['verified'] as const) : []),
    ...(newestBooted !== undefined && newestBootedAt === undefined ? (['booted'] as const) : []),
    ...(copy.newestAt !== undefined && copy.dataAt === undefined ? (['offsite'] as const) : []),
  ];
}

/** Returns a text that changes with the state of this host. Reads much less than `summarizeHost`. */
export async function fingerprintHost(parts: AgentParts, signal: AbortSignal): Promise<HostFingerprint> {
  const { config, etcd, activity, fence, offsite, operations } = parts;
  const own = await findOwnMember(etcd, signal);
  const { reading, isLearner } = own;
  const status = reading?.status;
  const vitals = await readOwnVitals(parts, own, signal);
  const problems = findOwnProblems(config, vitals);
  const state = [
    [status?.memberId, status?.leaderId, isLearner, quorumOfMember(reading?.member)],
    // The repair of an alarm goes on step by step. The other texts contain sizes and revisions, which always change.
    problems.map(({ id, found }) => (id.startsWith('alarm-') ? found : id)),
    [activity.periods, offsite?.state.dataAt ?? offsite?.state.newestAt],
    [fence.view, operations.boundBy, vitals.storeUpdate, vitals.proof?.outcome],
  ];
  return {
    agent: config.agent.name,
    fingerprint: createHash('sha256').update(JSON.stringify(state)).digest('hex'),
    ...(status === undefined ? {} : { revision: status.revision }),
    ...protectionOf(vitals),
  };
}

function protectionOf({ atRisk, log }: HostVitals): Pick<HostSummary, 'atRisk' | 'covered'> {
  return { atRisk, covered: log?.covered };
}

function memberState(etcd: AgentStatus['etcd']): HostSummary['member'] {
  if (etcd.process !== 'running') return etcd.process;
  if (etcd.isLearner === true) return 'learner';
  const quorum = quorumOfMember(etcd);
  if (quorum === 'unknown') return 'no answer';
  if (quorum === 'no') return 'no quorum';
  return etcd.leaderId === etcd.memberId ? 'leader' : 'follower';
}
