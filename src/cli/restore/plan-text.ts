import { formatTime } from '../../base/text/moment-text.ts';
import { shownHash } from '../../base/text/shown-hash.ts';
import { formatBytes, formatCount } from '../../base/text/units.ts';
import {
  isUndo,
  type OperationPlan,
  type PlanDecision,
  type PlanHost,
  type RestorePlan,
  type StepByHand,
} from '../../formats/recovery/plan.ts';
import { commandText } from '../../formats/status/next-command.ts';
import { layoutOf } from '../../recovery/restore/operation/layout.ts';
import { pointLines } from '../snapshot/choose/point-options.ts';
import type { Paint } from '../terminal/colour.ts';
import { gradeText } from '../terminal/grade-text.ts';
import { hostsText } from '../terminal/hosts-text.ts';
import { verbatim } from '../terminal/printable.ts';
import { formatFields, formatTable, indent } from '../terminal/table.ts';
import { formatTaken } from '../terminal/times.ts';
import { describeLoss, type ShownPlan } from './plan-loss.ts';
import {
  alarmFields,
  alternatives,
  fileMembersText,
  deadHost,
  section,
  toleranceText,
  warningLines,
} from './plan-sections.ts';
import { undoPlanText } from './undo-text.ts';

/** Formats a plan for `--verbose`, with all decisions and all unknown facts. */
export function planText(plan: ShownPlan, paint: Paint): string[] {
  return isUndo(plan) ? undoPlanText(plan, paint) : restorePlanText(plan, paint);
}

function restorePlanText(plan: RestorePlan & ShownPlan, paint: Paint): string[] {
  const { decided, measured, hash } = plan;
  return [
    paint('bold', `Restore plan ${shownHash(hash)}`),
    ...indent(
      formatFields([
        ['operation', decided.operation],
        ['created', formatTime(measured.at)],
        ['coordinator', decided.coordinator],
        ['cluster now', QUORUM[measured.quorum]],
      ]),
    ),
    ...(plan.point === undefined
      ? []
      : section(paint, 'Point in time', pointLines(plan.point, Date.parse(measured.at)))),
    ...section(paint, 'Snapshot', snapshotLines(plan)),
    ...section(paint, 'What will be lost', describeLoss(plan)),
    ...section(paint, `Hosts (${decided.hosts.length})`, describeHosts(plan, paint)),
    ...section(paint, 'The new cluster', clusterLines(plan)),
    ...warningLines(plan, paint),
    ...alternatives(plan, paint),
  ];
}

/** The lines below a plan that is only shown. `command` is the start of the command line for this agent. */
export function planNextStep(plan: OperationPlan, command: string): string[] {
  if (plan.measured.byHand !== undefined) return byHandText(plan.measured.byHand.steps);
  return [
    '',
    'Nothing has been changed. To run this plan:',
    // Scripts read the complete hash from this line.
    `  ${commandText({ name: 'restore run', options: { '--confirm': plan.hash } }, command)}`,
  ];
}

function byHandText(steps: readonly StepByHand[]): string[] {
  return [
    '',
    'Nothing has been changed. This restore is by hand, as root. Stop if a command fails:',
    ...steps.flatMap(({ host, what, commands }, at) => [
      '',
      `${at + 1}. ${host === undefined ? 'Then' : `On ${host},`} ${what}${commands.length === 0 ? '.' : ':'}`,
      ...indent(verbatim(commands)),
    ]),
  ];
}

const QUORUM = {
  alive: 'has quorum; this restore replaces its data',
  lost: 'lost quorum',
  none: 'no member is running',
  unknown: 'may have quorum; this restore replaces its data',
} as const;

function snapshotLines({ decided, measured, point }: RestorePlan & ShownPlan): string[] {
  const { snapshot, holders, skipHashCheck, reason } = decided;
  const taken = { ...snapshot, agent: snapshot.takenBy };
  return formatFields([
    ['id', snapshot.id],
    ['taken', point === undefined ? formatTaken(taken, Date.parse(measured.at)) : undefined],
    ['revision', formatCount(snapshot.revision)],
    ['keys', snapshot.keyCount === undefined ? 'unknown' : formatCount(snapshot.keyCount)],
    ['size', formatBytes(snapshot.sizeBytes)],
    ['grade', gradeText(snapshot.grade)],
    ['test restore', measured.byHand === undefined ? testRestoreText(decided) : undefined],
    ['sha256', snapshot.sha256],
    ['cluster', snapshot.clusterId ?? 'unknown'],
    ['its members', fileMembersText(measured)],
    ['etcd', snapshot.etcdVersion ?? 'unknown'],
    ['stored on', hostsText(holders)],
    ['hash check', skipHashCheck ? `skipped, because: ${reason ?? '(no reason given)'}` : undefined],
  ]);
}

/** The host that runs the test restore, or why there is none. */
function testRestoreText({ testRestore }: PlanDecision): string | undefined {
  if (testRestore === undefined) return undefined;
  if (testRestore.action === 'run') {
    return `${testRestore.agent} starts a temporary etcd on the snapshot before any etcd is stopped`;
  }
  return SKIPPED_TEST_RESTORE[testRestore.because];
}

const SKIPPED_TEST_RESTORE = {
  booted: 'not needed: the snapshot passed one before',
  declined: 'NONE (--no-test-restore)',
  impossible: 'NONE: no host can run it',
} as const;

function clusterLines({ decided, measured }: RestorePlan): string[] {
  const members = decided.hosts.length;
  return formatFields([
    ['token', decided.clusterToken],
    ['members', `${members}; ${toleranceText(measured.faultTolerance)}`],
    [
      'revision',
      measured.byHand?.raisesRevision === false
        ? `${formatCount(decided.snapshot.revision)}, not raised`
        : revisionText(decided),
    ],
    ['replaces', decided.supersedes === undefined ? 'unknown' : `cluster ${decided.supersedes.clusterId}`],
    ...decided.without.map((dead) => ['without', deadHost(dead)] as const),
    ...alarmFields(decided),
    ['allowed', allowances(decided)],
  ]);
}

function revisionText({ snapshot, revisions }: PlanDecision): string {
  if (revisions?.action !== 'bump') return formatCount(snapshot.revision);
  const { by, to } = revisions;
  return `${formatCount(to)}: increased by ${formatCount(by)}, older revisions compacted, so that clients restart their watches`;
}

function allowances(decided: PlanDecision): string | undefined {
  const allowed = [
    ...(decided.discardCurrent ? ['discard the current data'] : []),
    ...(decided.allowNewerSnapshot === true ? ['use a snapshot from a newer etcd'] : []),
    ...(decided.allowUntestedEtcd === true ? ['use an untested etcd release'] : []),
    ...(decided.allowForeign ? ['use a snapshot from another cluster'] : []),
  ];
  return allowed.length === 0 ? undefined : allowed.join('; ');
}

type Measured = RestorePlan['measured']['hosts'][number];

const COLUMNS = [
  { header: 'AGENT' },
  { header: 'FOUND' },
  { header: 'REVISION', align: 'right' },
  { header: 'ETCD' },
] as const;

/** Lists the hosts, and the paths of the new and the old data on each. */
function describeHosts(plan: RestorePlan, paint: Paint): string[] {
  const { decided, measured } = plan;
  const seen = (host: PlanHost): Measured | undefined =>
    measured.hosts.find((other) => other.agent === host.agent);
  const rows = decided.hosts.map((host) => hostRow(host, seen(host)));
  const details = decided.hosts.flatMap((host) => [
    '',
    paint('bold', host.agent),
    ...indent(formatFields(hostFields(host, seen(host), decided))),
  ]);
  return [...formatTable(COLUMNS, rows), ...details];
}

function hostRow(host: PlanHost, seen: Measured | undefined): string[] {
  return [
    host.agent,
    host.found,
    seen?.revision === undefined ? 'unknown' : formatCount(seen.revision),
    host.etcdVersion ?? 'unknown',
  ];
}

function hostFields(
  host: PlanHost,
  seen: Measured | undefined,
  decided: RestorePlan['decided'],
): (readonly [string, string | undefined])[] {
  const { member, setAsideMember, wal } = layoutOf(host, decided);
  const nothing = host.found === 'absent';
  return [
    ['member', host.memberName],
    ['peer URLs', host.peerUrls.join(', ')],
    ['restored to', wal === undefined ? member : `${member}, WAL in ${wal.dir}`],
    ['old data', nothing ? `none found at ${member}` : `kept as ${setAsideMember}`],
    ['old WAL', wal === undefined || nothing ? undefined : `kept as ${wal.setAside}`],
    ['space', seen === undefined ? undefined : spaceOf(seen)],
    [
      'snapshot',
      seen === undefined
        ? undefined
        : seen.holdsSnapshot === true
          ? 'present'
          : 'will be copied to this host',
    ],
  ];
}

function spaceOf(seen: Measured): string {
  return `${formatBytes(seen.neededBytes)} needed, ${formatBytes(seen.freeBytes)} free`;
}
