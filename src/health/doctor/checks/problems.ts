import { formatBytes, formatCounted } from '../../../base/text/units.ts';
import { MAX_HINT_LENGTH } from '../../../formats/status/doctor-report.ts';
import type { HostVitals } from '../../../formats/status/host-vitals.ts';
import type { ProblemId, RepairStep } from '../../../formats/status/problem.ts';
import type { KnownProblem } from '../../advice/problems/problem-facts.ts';
import { quorumOfMember } from '../../assessment/members/member-quorum.ts';
import { coveredText } from '../../assessment/protection/covered-text.ts';
import { riskText } from '../../assessment/protection/writes-at-risk.ts';
import { ok, skipped, type Check, type CheckId } from './check.ts';

const CHECK_OF: Readonly<Record<ProblemId, CheckId>> = {
  'alarm-corrupt': 'etcd.alarms',
  'alarm-nospace': 'etcd.alarms',
  'quota-full': 'etcd.quota',
  'members-disagree': 'etcd.agreement',
  'restore-differs': 'restore.history',
  fork: 'restore.history',
  'two-clusters': 'restore.history',
  'history-ended': 'restore.history',
  'quota-nearly-full': 'etcd.quota',
  'quota-unknown': 'etcd.quota',
  'audit-unwritable': 'agent.audit',
  'audit-damaged': 'agent.audit',
  'offsite-read-only': 'snapshots.offsite',
  'offsite-shared': 'snapshots.offsite',
  'no-offsite-copy': 'snapshots.offsite',
  'offsite-copy-lost': 'snapshots.loss',
  'backups-unchecked': 'snapshots.loss',
  'log-hole': 'snapshots.log',
  'log-no-replay': 'snapshots.log',
  'log-window-cut': 'snapshots.log',
  'log-not-followed': 'snapshots.log',
  'log-not-offsite': 'snapshots.log',
  'log-no-base': 'snapshots.log',
  'log-proof-failed': 'snapshots.log',
  'log-stays-on-hosts': 'snapshots.log',
};

/** The checks that `checkProblems` returns. */
export const PROBLEM_CHECKS = [
  'agent.audit',
  'etcd.alarms',
  'etcd.quota',
  'etcd.agreement',
  'restore.history',
  'snapshots.log',
  'snapshots.loss',
] as const;

/** What the running agent knows about its audit log. */
interface AuditEnd {
  readonly path: string;
  readonly head?: { readonly seq: number };
}

/**
 * Returns a check for each problem, and one for each kind of problem that was not found.
 *
 * @param audit - `undefined` without a running agent.
 */
export function checkProblems(
  problems: readonly KnownProblem[],
  vitals: HostVitals,
  audit: AuditEnd | undefined,
): Check[] {
  const { member, log } = vitals;
  // The check of the store reports its problems itself, after a new look.
  const found = problems.map(checkOfProblem).filter(({ id }) => id !== 'snapshots.offsite');
  const loss = lossCheck(vitals);
  const others = [
    ...memberChecks(member, problems),
    ...agentChecks(audit, vitals),
    logCheck(log, member, audit !== undefined),
    loss,
  ];
  const isShown = (check: Check): boolean =>
    (check === loss && loss.status !== 'skipped') || !found.some(({ id }) => id === check.id);
  return [...found, ...others.filter(isShown)];
}

function lossCheck({ atRisk, backups = {} }: HostVitals): Check {
  const id = 'snapshots.loss';
  if (atRisk === undefined) return skipped(id, 'the agent is not running');
  const { what, hasHole = false } = atRisk;
  if (what === 'unknown') return { ...skipped(id, 'it is unknown what the off-site store lacks'), atRisk };
  const { unreadPieces = 0 } = backups;
  const unread =
    unreadPieces > 0 ? `. Checked only by name: ${formatCounted(unreadPieces, 'file')} of the log` : '';
  const found = `if all disks failed now, ${riskText(atRisk)} would be lost${unread}`;
  // Without a store, the installation works as it was set up.
  const [usual, withHole] =
    what === 'everything' ? (['skipped', 'fail'] as const) : (['ok', 'warn'] as const);
  return { id, status: hasHole ? withHole : usual, found, atRisk };
}

export function checkOfProblem({ id, severity, found, keys = [], steps }: KnownProblem): Check {
  const hint = steps.map(stepText).join(' ');
  return {
    id: CHECK_OF[id],
    status: severity === 'critical' ? 'fail' : 'warn',
    found: keys.length === 0 ? found : `${found}: ${keys.join(', ')}`,
    steps,
    hint: hint.length <= MAX_HINT_LENGTH ? hint : 'Run `lifeboat status` on this host. It shows the repair.',
  };
}

function stepText({ what, command }: RepairStep): string {
  return command === undefined ? `${what}.` : `${what}: \`${command}\`.`;
}

function memberChecks(member: HostVitals['member'], problems: readonly KnownProblem[]): Check[] {
  if (member === undefined)
    return (['etcd.alarms', 'etcd.quota'] as const).map((id) => skipped(id, 'etcd does not respond'));
  const { sizeBytes, quotaBytes } = member;
  const quota = quotaBytes === undefined ? 'without a quota' : `the quota is ${formatBytes(quotaBytes)}`;
  const size = `the database has ${formatBytes(sizeBytes)}, ${quota}`;
  const hasNoSpace = problems.some(({ id }) => id === 'alarm-nospace');
  return [
    ok('etcd.alarms', 'etcd has no alarm'),
    hasNoSpace
      ? { id: 'etcd.quota', status: 'fail', found: size, hint: 'See the check `etcd.alarms`.' }
      : ok('etcd.quota', size),
  ];
}

function logCheck(log: HostVitals['log'], member: HostVitals['member'], hasAgent: boolean): Check {
  const id = 'snapshots.log';
  // No warning, because the installation works as it was set up. A skipped check with a hint is always shown.
  if (log === undefined) {
    return {
      ...skipped(id, '`snapshots.log` is not set, so a restore loses all writes since its snapshot'),
      hint: 'To go back to any second, add `log: {}` to `snapshots` on each host, and reload the agents: see docs/point-in-time.md.',
    };
  }
  if (quorumOfMember(member) !== 'yes' && member?.isLearner !== true)
    return skipped(id, 'the member is not known to serve');
  if (!hasAgent) return skipped(id, 'the agent is not running');
  if (log.sizeBytes === undefined) return skipped(id, 'the agent cannot list the snapshot directory');
  if (log.covered === undefined) return skipped(id, 'the agent has not read the log yet');
  return ok(id, `a restore can go back ${coveredText(log.covered)}`);
}

function agreementCheck({ uncompared }: HostVitals): Check {
  const id = 'etcd.agreement';
  if (uncompared === undefined) return skipped(id, 'the members were not compared');
  if (uncompared.length === 0)
    return ok(id, 'no other voting member has another revision, and no hash is known to differ');
  return {
    ...skipped(id, `could not compare this member with ${uncompared.join(', ')}`),
    hint: 'If an agent has just started, repeat this in a minute. A comparison needs voting members with quorum, and agents of release 0.4.0 or later. Under load, it can also need `snapshots.log`.',
  };
}

function agentChecks(audit: AuditEnd | undefined, vitals: HostVitals): Check[] {
  if (audit === undefined) {
    const why = 'the agent is not running';
    return [
      skipped('agent.audit', `${why}. To check the log, run \`lifeboat audit verify\``),
      skipped('etcd.agreement', why),
      skipped('restore.history', why),
    ];
  }
  const { path, head } = audit;
  return [
    ok('agent.audit', `${path}: ${head === undefined ? 'empty' : `${head.seq} lines, intact`}`),
    agreementCheck(vitals),
    ok('restore.history', 'the known restores lead to one cluster'),
  ];
}
