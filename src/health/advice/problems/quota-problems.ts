import { formatBytes } from '../../../base/text/units.ts';
import type { MemberVitals } from '../../../formats/status/host-vitals.ts';
import type { RepairStep } from '../../../formats/status/problem.ts';
import {
  agentsOf,
  etcdctlStep,
  findServing,
  NEEDS_QUORUM,
  PATIENTLY,
  withMembers,
  type HostWithMember,
  type KnownProblem,
  type ProblemFacts,
} from './problem-facts.ts';

const NEARLY_FULL = 0.8;
/**
 * etcd refuses a write if the size of the file and the size of the write reach the quota, and raises its alarm only then
 * (etcd: storage/quota.go). With less room than this, ordinary writes fail.
 */
const ORDINARY_WRITE_BYTES = 4096;

const MORE_ROOM: RepairStep = {
  what: 'If the database is still nearly full, delete keys and repeat these steps, or start each member with a larger `--quota-backend-bytes`',
};

/** Returns the worst of: the alarm NOSPACE, a full database and a nearly full one. They have the same repair. */
export function spaceProblems(facts: ProblemFacts): KnownProblem[] {
  const hosts = withMembers(facts.hosts);
  const alarmed = hosts.filter(({ member }) => member.alarms.some(({ alarm }) => alarm === 'NOSPACE'));
  const crowded = hosts.filter(({ member }) => isNearlyFull(member));
  if (alarmed.length === 0 && crowded.length === 0) return [];
  const common = {
    hosts: agentsOf(alarmed.length > 0 ? alarmed : crowded),
    steps: repair(facts, alarmed.length > 0),
  };
  const sizes = sizesText(crowded.length > 0 ? crowded : alarmed);
  if (alarmed.length > 0) {
    const found = `etcd has raised the alarm NOSPACE, and accepts only reads and deletions. ${sizes}`;
    const title = 'etcd refuses writes: alarm NOSPACE';
    return [{ id: 'alarm-nospace', severity: 'critical', title, found, ...common }];
  }
  if (crowded.some(({ member }) => isFull(member))) {
    const found = `${sizes}. The next write will fail and raise the alarm NOSPACE`;
    const title = 'etcd refuses writes: its database is full';
    return [{ id: 'quota-full', severity: 'critical', title, found, ...common }];
  }
  const found = `${sizes}. etcd will refuse writes when it is full`;
  const title = 'The database is nearly full';
  return [{ id: 'quota-nearly-full', severity: 'warning', title, found, ...common }];
}

/** A member whose quota is unknown can be full. */
export function unknownQuotas({ hosts }: ProblemFacts): KnownProblem[] {
  return withMembers(hosts).flatMap(({ agent, member: { quotaProblem } }) =>
    quotaProblem === undefined
      ? []
      : unknownQuota(agent, quotaProblem, {
          what: `Let etcd on ${agent} serve /metrics at \`etcd.endpoint\`. It does not with \`--listen-client-http-urls\``,
        }),
  );
}

export function unknownQuota(agent: string, why: string, step: RepairStep): KnownProblem {
  return {
    id: 'quota-unknown',
    severity: 'warning',
    hosts: [agent],
    steps: [step],
    title: `It is unknown whether the database on ${agent} has room`,
    found: `The quota of etcd on ${agent} is unknown: ${why}`,
  };
}

export function isNearlyFull(member: MemberVitals): boolean {
  return isFull(member) || member.sizeBytes >= NEARLY_FULL * (member.quotaBytes ?? Infinity);
}

function isFull({ sizeBytes, quotaBytes = Infinity }: MemberVitals): boolean {
  return sizeBytes + ORDINARY_WRITE_BYTES > quotaBytes;
}

function sizesText(hosts: readonly HostWithMember[]): string {
  const sizes = hosts.map(({ agent, member: { sizeBytes, quotaBytes } }) => {
    const quota = quotaBytes === undefined ? '' : ` of ${formatBytes(quotaBytes)}`;
    return `${formatBytes(sizeBytes)}${quota} on ${agent}`;
  });
  return `The database has ${sizes.join(', ')}`;
}

function repair(facts: ProblemFacts, isAlarmed: boolean): RepairStep[] {
  const hosts = withMembers(facts.hosts);
  const serving = findServing(hosts);
  if (serving === undefined) return [NEEDS_QUORUM];
  const disarm = isAlarmed ? [etcdctlStep(serving, 'Allow writes again', 'alarm', 'disarm')] : [];
  const isEachKnown = facts.isComplete && hosts.length === facts.hosts.length;
  const crowded = hosts.filter(({ member }) => isNearlyFull(member) || member.quotaProblem !== undefined);
  if (isEachKnown && crowded.length === 0) return disarm;
  const compact = etcdctlStep(
    serving,
    'Discard the old versions of all keys. If etcd says that they are already compacted, continue',
    ...[PATIENTLY, 'compact', '--physical', String(serving.member.revision)],
  );
  // The advertised URLs are the last choice, because another host cannot always reach them.
  const defragment = isEachKnown
    ? leaderLast(crowded, ({ member }) => member.memberId === serving.member.leaderId).map((host) =>
        defragmentOne(host, serving),
      )
    : [defragmentAll(serving)];
  return [compact, ...defragment, ...disarm, MORE_ROOM];
}

function defragmentOne(host: HostWithMember, serving: HostWithMember): RepairStep {
  if (host.member.isLearner !== true)
    return etcdctlStep(
      host,
      'Shrink the database file. The member does not answer meanwhile',
      PATIENTLY,
      'defrag',
    );
  const what = `The learner on ${host.agent} refuses to shrink its file. Remove it, and add it again later`;
  return etcdctlStep(serving, what, 'member', 'remove', host.member.memberId);
}

function defragmentAll(host: HostWithMember): RepairStep {
  const what = 'Shrink the database file of each member, one after the other';
  const { members = [], leaderId } = host.member;
  // A learner refuses the call.
  const voters = members.filter(({ isLearner }) => isLearner !== true);
  const urls = leaderLast(voters, ({ id }) => id === leaderId).flatMap(
    ({ clientUrls }) => clientUrls?.[0] ?? [],
  );
  return urls.length === 0
    ? etcdctlStep(host, what, PATIENTLY, 'defrag', '--cluster')
    : etcdctlStep({ ...host, access: { ...host.access, endpoint: urls.join() } }, what, PATIENTLY, 'defrag');
}

/** The pause of the leader can cause an election. The other members have room again by then. */
function leaderLast<T>(members: readonly T[], isLeader: (member: T) => boolean): T[] {
  return members.toSorted((a, b) => Number(isLeader(a)) - Number(isLeader(b)));
}
