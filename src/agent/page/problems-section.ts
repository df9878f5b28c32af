import type { Problem } from '../../formats/problem.ts';
import type { CopiedCommand } from './copy-command.ts';
import { element, icon } from './element.ts';
import { stepBlock } from './next-section.ts';

/** One card for each problem, with the steps of its repair. */
export function problemsSection(problems: readonly Problem[], copied: CopiedCommand | undefined): Element[] {
  return problems.map(({ severity, title, found, steps }) => {
    const level = severity === 'critical' ? 'down' : 'warning';
    return element(
      'article',
      { class: `problem ${level}` },
      element('h2', {}, icon(level), title),
      element('p', {}, `${found}.`),
      ...steps.map(({ what, host, command }) =>
        stepBlock(
          {
            // The page shows no Markdown.
            what: `${host === undefined ? '' : `On ${host}: `}${what.replaceAll('`', '')}.`,
            ...(command === undefined ? {} : { command }),
          },
          copied,
        ),
      ),
    );
  });
}
