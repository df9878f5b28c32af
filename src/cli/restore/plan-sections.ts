import type { OperationDecision, OperationPlan, RestorePlan } from '../../formats/recovery/plan.ts';
import { runsPlan } from '../../health/advice/commands/advice.ts';
import type { Paint } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { indent } from '../terminal/table.ts';

/** Formats a section of a plan: an empty line, the title, and the indented lines. */
export function section(paint: Paint, title: string, lines: readonly string[]): string[] {
  return ['', paint('bold', title), ...indent(lines)];
}

/** The section with the warnings. Empty without warnings. */
export function warningLines({ measured }: Pick<OperationPlan, 'measured'>, paint: Paint): string[] {
  if (measured.warnings.length === 0) return [];
  return section(
    paint,
    'Warnings',
    measured.warnings.map((warning) => paint('yellow', `! ${warning}`)),
  );
}

/** Describes how many members may fail before the cluster loses quorum. */
export function toleranceText(faultTolerance: number): string {
  if (faultTolerance === 0) return 'tolerates no failure';
  return faultTolerance === 1 ? 'tolerates 1 failure' : `tolerates ${faultTolerance} failures`;
}

export function deadHost(dead: OperationDecision['without'][number]): string {
  return dead.urls.length === 0
    ? `${dead.agent}, declared dead by you`
    : `${dead.agent}, declared dead by you. The plan is refused if ${dead.urls.join(' or ')} responds`;
}

/** Lists the actions that lose less data than this restore. */
export function alternatives({ measured }: RestorePlan, paint: Paint): string[] {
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

const ALARM_ACTIONS = {
  none: 'ignored',
  tolerate: 'stays active in the new cluster; --disarm-alarms clears it if the snapshot fits the quota',
  disarm: 'will be cleared',
} as const;

export function alarmFields({ alarms }: OperationDecision): (readonly [string, string])[] {
  return alarms.carried.map(
    ({ memberId, alarm }) =>
      [
        'alarm',
        `${alarm} on member ${memberId}, in the restored data: ${ALARM_ACTIONS[alarms.action]}`,
      ] as const,
  );
}

export function fileMembersText({ fileMembers = [] }: RestorePlan['measured']): string | undefined {
  return fileMembers.length === 0 ? undefined : fileMembers.map(({ id, name }) => name || id).join(', ');
}
