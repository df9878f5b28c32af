import type { StatusProblem, RepairStep } from '../../formats/status/problem.ts';
import type { Paint } from '../terminal/colour.ts';
import { indent } from '../terminal/table.ts';

/** Formats each problem with its repair, after an empty line. */
export function problemLines(problems: readonly StatusProblem[], paint: Paint): string[] {
  return problems.flatMap((problem) => [
    '',
    problemTitle(problem, paint),
    ...indent([`${problem.found}.`, ...indent(problem.keys ?? []), ...stepLines(problem.steps, paint)]),
  ]);
}

export function problemTitle({ severity, title }: StatusProblem, paint: Paint): string {
  return paint(severity === 'critical' ? 'red' : 'yellow', `! ${title}`);
}

/** Formats the steps of a repair. A command has a line of its own, so that it can be copied and extended. */
export function stepLines(steps: readonly RepairStep[], paint: Paint): string[] {
  return steps.flatMap(({ what, host, command }) => [
    `${host === undefined ? '' : `On ${host}: `}${what}${command === undefined ? '.' : ':'}`,
    ...(command === undefined ? [] : [`  → ${paint('command', command)}`]),
  ]);
}
