import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import { parseCommand } from '../../formats/status/next-command.ts';
import type { CopiedCommand } from './copy-command.ts';
import { element, withCode } from './element.ts';
import { nextSteps, type NextStep } from './next-steps.ts';

/** The command to type now, and below it the alternatives. */
export function nextSection(status: ClusterStatus, copied: CopiedCommand | undefined): Element[] {
  const [first, ...others] = nextSteps(status);
  if (first === undefined) return [];
  // A snapshot is no alternative to the repairs.
  const link = parseCommand(first.command)?.name.startsWith('snapshot') === true ? 'Then' : 'Or';
  return [
    element('h2', {}, first.command === undefined ? 'Do this next' : 'Run this next'),
    stepBlock(first, copied),
    ...(others.length === 0
      ? []
      : [element('h3', {}, link), ...others.map((step) => stepBlock(step, copied))]),
  ];
}

/** A command, and what it does. */
export function stepBlock(
  { what, loss, command, note }: NextStep,
  copied: CopiedCommand | undefined,
): Element {
  return element(
    'div',
    { class: 'step' },
    what === undefined ? undefined : element('p', {}, ...withCode(what)),
    loss === undefined ? undefined : element('p', { class: 'loss' }, `Loses ${loss}`),
    command === undefined ? undefined : commandBlock(command, note, copied),
  );
}

/** A command with a button that copies it. */
export function commandBlock(
  command: string,
  note: string | undefined,
  copied: CopiedCommand | undefined,
): Element {
  return element(
    'div',
    { class: 'command' },
    note === undefined ? undefined : element('span', { class: 'note' }, note),
    element('code', {}, command),
    element(
      'button',
      { type: 'button', 'data-copies': command, 'aria-live': 'polite' },
      copied?.command === command ? copied.result : 'Copy',
    ),
  );
}
