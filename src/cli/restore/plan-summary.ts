import { formatAge } from '../../base/text/age.ts';
import { formatTime } from '../../base/text/moment-text.ts';
import { shownHash } from '../../base/text/shown-hash.ts';
import { formatCount, formatCounted } from '../../base/text/units.ts';
import { isUndo, type PlanHost, type RestorePlan, type UndoPlan } from '../../formats/recovery/plan.ts';
import { isLostAuthWarning } from '../../health/assessment/loss/loss-text.ts';
import { shortIdOf } from '../ids/match-id.ts';
import type { Paint } from '../terminal/colour.ts';
import { formatFields, formatTable, type Field } from '../terminal/table.ts';
import { describeLoss, timeOfData, type ShownPlan } from './plan-loss.ts';
import { alarmFields, alternatives, fileMembersText, toleranceText, warningLines } from './plan-sections.ts';
import { WILL } from './undo-text.ts';

const STATES = {
  alive: 'The cluster has quorum, and this stops it',
  unknown: 'The cluster may have quorum, and this stops it',
  lost: 'The cluster has lost quorum',
  none: 'No member is running',
} as const;

const COLUMNS = [{ header: 'HOST' }, { header: 'NOW' }, { header: 'AFTERWARDS' }] as const;

/** Formats a plan for one screen: the state, the cost, and each host. Leaves out no warning and no loss. */
export function planSummary(plan: ShownPlan, paint: Paint, hasDetails = false): string[] {
  const { decided, measured, hash } = plan;
  const title = `${isUndo(plan) ? 'Undo' : 'Restore'} plan ${shownHash(hash)}.`;
  const dead = decided.without.map(({ agent }) => [agent, 'dead, you say', 'left out']);
  // The loss has this warning.
  const warnings = measured.warnings.filter((text) => !isLostAuthWarning(text));
  return [
    `${paint('bold', title)} ${STATES[measured.quorum]}.`,
    '',
    ...formatFields([...(isUndo(plan) ? undoFields(plan) : restoreFields(plan)), ...alarmFields(decided)]),
    '',
    ...formatTable(COLUMNS, [...hostRows(plan), ...dead]),
    ...(hasDetails ? [] : ['', 'For all details, add --verbose.']),
    ...warningLines({ measured: { ...measured, warnings } }, paint),
    ...(isUndo(plan) ? [] : alternatives(plan, paint)),
  ];
}

function restoreFields(plan: RestorePlan & ShownPlan): Field[] {
  const { decided, measured } = plan;
  const { keyCount, revision } = decided.snapshot;
  const keys = keyCount === undefined ? '' : `${formatCounted(keyCount, 'key')}, `;
  const members = `${formatCounted(decided.hosts.length, 'member')}; ${toleranceText(measured.faultTolerance)}`;
  return [
    ['restores', `${sourceText(plan)}: ${keys}revision ${formatCount(revision)}`],
    ['members', fileMembersText(measured)?.concat(' (when the file was saved)')],
    ['loses', describeLoss(plan)],
    ['checks', checksText(plan)],
    ['then', [revisionText(plan), ...(decided.without.length === 0 ? [] : [`the cluster has ${members}`])]],
  ];
}

function sourceText(plan: RestorePlan & ShownPlan): string {
  const { decided, measured, point } = plan;
  if (point?.member !== undefined) return `all that ${point.member} has`;
  const at = timeOfData(plan);
  const age = at === undefined ? 'of unknown age' : formatAge(at, Date.parse(measured.at));
  if (point === undefined) return `snapshot ${shortIdOf(decided.snapshot.id)} (${age})`;
  return at === undefined ? 'a point in time' : `the data of ${formatTime(at)} (${age})`;
}

function checksText({ decided, measured, point }: RestorePlan & ShownPlan): string {
  const { skipHashCheck, testRestore } = decided;
  const isTested = testRestore?.action === 'skip' && testRestore.because === 'booted';
  const willTest = testRestore?.action === 'run' && measured.byHand === undefined;
  return [
    skipHashCheck ? 'verified, but without a hash' : 'verified',
    ...(isTested ? ['passed a test restore'] : []),
    ...(willTest ? ['a test restore runs before any etcd is stopped'] : []),
    ...(point?.member === undefined ? [] : ['afterwards, the values are compared with a replay of the log']),
  ].join('; ');
}

function revisionText({ decided: { revisions }, measured }: RestorePlan): string {
  return revisions?.action === 'bump' && measured.byHand?.raisesRevision !== false
    ? `revisions continue at ${formatCount(revisions.to)}, so clients restart their watches`
    : 'the revision is not raised';
}

function undoFields(plan: UndoPlan): Field[] {
  const { undoes, returnsTo } = plan.decided;
  return [
    ['returns to', `the data from before ${undoes.operation}: revision ${formatCount(returnsTo.revision)}`],
    ['loses', describeLoss(plan)],
    ['then', 'the present data is kept beside it, but an undo cannot be undone'],
  ];
}

function hostRows(plan: ShownPlan): string[][] {
  const now = ({ found }: Pick<PlanHost, 'found'>): string => (found === 'absent' ? 'no data' : found);
  if (isUndo(plan))
    return plan.decided.hosts.map((host) => [
      host.agent,
      now(host),
      `will ${WILL[host.action]}${host.action === 'swap' ? '' : `: ${host.why}`}`,
    ]);
  return plan.decided.hosts.map((host) => [
    host.agent,
    now(host),
    host.found === 'absent' ? 'restored' : 'restored; its old data is kept',
  ]);
}
