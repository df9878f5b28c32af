import type { StatusProblem, RepairStep } from '../../formats/status/problem.ts';
import type { CopiedCommand } from './copy-command.ts';
import { element, icon, withCode } from './element.ts';
import { commandBlock } from './next-section.ts';

/** One card for each problem, with the steps of its repair. */
export function problemsSection(
  problems: readonly StatusProblem[],
  copied: CopiedCommand | undefined,
): Element[] {
  return problems.map(({ severity, title, found, steps }) => {
    const level = severity === 'critical' ? 'down' : 'warning';
    return element(
      'article',
      { class: `problem ${level}` },
      element('h2', {}, icon(level), title),
      element('p', {}, ...withCode(`${found}.`)),
      ...steps.map((step) => repairBlock(step, copied)),
    );
  });
}

function repairBlock({ what, host, command }: RepairStep, copied: CopiedCommand | undefined): Element {
  const where = host === undefined ? undefined : element('strong', {}, `On ${host}: `);
  return element(
    'div',
    { class: 'step' },
    element('p', {}, where, ...withCode(`${what}.`)),
    command === undefined ? undefined : commandBlock(command, undefined, copied),
  );
}
