import { shownHash } from '../../base/text/shown-hash.ts';
import { formatBytes, formatCount } from '../../base/text/units.ts';
import { LOSS_OF_ENDED } from '../../formats/cluster/history.ts';
import type { ReachedPoint } from '../../formats/log/point.ts';
import {
  isUndo,
  type OperationPlan,
  type PlanDecision,
  type PlanHost,
  type RestorePlan,
  type StepByHand,
} from '../../formats/recovery/plan.ts';
import { LOSS_OF_OTHER_FILE } from '../../formats/snapshot/sent-file.ts';
import { commandText } from '../../formats/status/next-command.ts';
import { runsPlan } from '../../health/advice/commands/advice.ts';
import { lossNumber, lossOfPlan } from '../../health/assessment/loss/loss-text.ts';
import { layoutOf } from '../../recovery/restore/operation/layout.ts';
import { pointLines } from '../snapshot/choose/point-options.ts';
import type { Paint } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { hostsText } from '../terminal/hosts-text.ts';
import { verbatim } from '../terminal/printable.ts';
import { formatFields, formatTable, indent } from '../terminal/table.ts';
import { formatTaken, formatTime } from '../terminal/times.ts';
import { lostKeysLines } from './lost-keys-text.ts';
import { deadHost, section, toleranceText, warningLines } from './plan-sections.ts';
import { undoPlanText } from './undo-text.ts';

/** A plan, and the point in time that its snapshot has. */
export type ShownPlan = OperationPlan & { readonly point?: ReachedPoint | undefined };

/** Formats a plan for the operator, with all decisions and all unknown facts. */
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
    ...alternatives(plan, paint),
    ...(plan.point === undefined
      ? []
      : section(paint, 'Point in time', pointLines(plan.point, Date.parse(measured.at)))),
    ...section(paint, 'Snapshot', snapshotLines(plan)),
    ...section(paint, 'What will be lost', describeLoss(plan)),
    ...section(paint, `Hosts (${decided.hosts.length})`, describeHosts(plan, paint)),
    ...section(paint, 'The new cluster', clusterLines(plan)),
    ...warningLines(plan, paint),
  ];
}

/** Lists the actions that lose less data than this restore. */
function alternatives({ measured }: RestorePlan, paint: Paint): string[] {
  const gentler = (measured.proposals ?? []).filter((one) => one.action !== 'nothing' && !runsPlan(one));
  if (gentler.length === 0) return [];
  return section(
    paint,
    'Before you restore: actions that lose less data',
    gentler.flatMap(({ what, loss, command }) => [
      `- ${what}. Loses ${loss}.`,
      ...(command === undefined ? [] : commandLines([command], paint, '    ')),
    ]),
  );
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

const GRADES: Readonly<Record<string, string>> = {
  raw: 'raw: the structure is valid; there is no hash to compare',
  hashed: 'hashed: the SHA-256 that etcd added matches',
  booted: 'booted: it passed a test restore',
};

function snapshotLines({ decided, measured, point }: RestorePlan & ShownPlan): string[] {
  const { snapshot, holders, skipHashCheck, reason } = decided;
  const taken = { ...snapshot, agent: snapshot.takenBy };
  return formatFields([
    ['id', snapshot.id],
    ['taken', point === undefined ? formatTaken(taken, Date.parse(measured.at)) : undefined],
    ['revision', formatCount(snapshot.revision)],
    ['keys', snapshot.keyCount === undefined ? 'unknown' : formatCount(snapshot.keyCount)],
    ['size', formatBytes(snapshot.sizeBytes)],
    ['grade', GRADES[snapshot.grade] ?? snapshot.grade],
    ['test restore', measured.byHand === undefined ? testRestoreText(decided) : undefined],
    ['sha256', snapshot.sha256],
    ['cluster', snapshot.clusterId ?? 'unknown'],
    ['its members', fileMembersText(measured)],
    ['etcd', snapshot.etcdVersion ?? 'unknown'],
    ['stored on', hostsText(holders)],
    ['hash check', skipHashCheck ? `skipped, because: ${reason ?? '(no reason given)'}` : undefined],
  ]);
}

function fileMembersText({ fileMembers = [] }: RestorePlan['measured']): string | undefined {
  return fileMembers.length === 0 ? undefined : fileMembers.map(({ id, name }) => name || id).join(', ');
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

const ALARM_ACTIONS = {
  none: 'ignored',
  tolerate: 'stays active in the new cluster; --disarm-alarms clears it if the snapshot fits the quota',
  disarm: 'will be cleared',
} as const;

function alarmFields({ alarms }: PlanDecision): (readonly [string, string])[] {
  return alarms.carried.map(
    ({ memberId, alarm }) =>
      [
        'alarm',
        `${alarm} on member ${memberId}, from the snapshot: ${ALARM_ACTIONS[alarms.action]}`,
      ] as const,
  );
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

/** Describes which data the restore loses, and why more can be lost. */
export function describeLoss(plan: RestorePlan): string[] {
  const { lostAuth } = lossOfPlan(plan.measured);
  if (lostAuth === undefined) return describeLostRevisions(plan);
  if (plan.measured.lostAtMost === 0) return [`No keys, but ${lostAuth}.`];
  return [...describeLostRevisions(plan), `Also ${lostAuth}.`];
}

/** Revisions of two histories cannot be subtracted, so the loss has no number. */
function isAheadInOtherHistory({ decided, measured }: RestorePlan): boolean {
  if ([LOSS_OF_ENDED, LOSS_OF_OTHER_FILE].includes(measured.lossUnknown ?? '')) return true;
  return measured.lostRevisions === undefined && (measured.newest?.revision ?? 0) > decided.snapshot.revision;
}

function describeLostRevisions(plan: RestorePlan): string[] {
  const { decided, measured } = plan;
  const { newest, lostRevisions, lostAtMost, lossUnknown } = measured;
  const where =
    newest === undefined ? '' : ` (${newest.agent} is at revision ${formatCount(newest.revision)})`;
  const more = lossUnknown === undefined ? [] : [`More can be lost: ${lossUnknown}.`];
  const after = `everything written after revision ${formatCount(decided.snapshot.revision)}`;
  const until = decided.discardCurrent ? ', and every write until etcd is stopped' : '';
  if (lostAtMost === 0) return [`Nothing: the snapshot has all writes${where}.`];
  if (isAheadInOtherHistory(plan))
    return [`Unknown: all present data that the snapshot lacks${where}${until}.`, ...more];
  if (lostRevisions === undefined || (lostRevisions === 0 && lostAtMost === undefined))
    return [`Unknown: ${after}${until}. No known data is newer${where}.`, ...more];
  const count = lossNumber(measured);
  return [
    `${count.charAt(0).toUpperCase()}${count.slice(1)}: ${after}${where}${until}.`,
    ...lostKeysLines(plan),
    ...more,
  ];
}
