import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import { parseCommand, splitNote } from '../../formats/status/next-command.ts';
import { isOver } from '../../health/assessment/overview/current-operation.ts';
import { dueProposals } from './level.ts';

/** One thing that the operator can do now. */
export interface NextStep {
  /** Why, and what it does. */
  readonly what?: string;
  /** The lost data, if any. */
  readonly loss?: string;
  readonly command?: string;
  /** The comment behind the command: the host to run it on, or a condition. */
  readonly note?: string;
}

/**
 * Returns what to do next, the recommended step first. During an operation, only its own commands count, because the state
 * of the members is temporary. While it makes progress, there is nothing to do.
 */
export function nextSteps(status: ClusterStatus): NextStep[] {
  const { operation } = status;
  if (operation !== undefined && !isOver(operation))
    return needsOperator(operation) ? stepsOf(operation) : [];
  return dueProposals(status)
    .filter(({ action }) => action !== 'nothing')
    .map(({ what, loss, command }) => ({
      what: sentence(what),
      ...(loss === 'nothing' ? {} : { loss }),
      ...(command === undefined ? {} : splitCommand(command)),
    }));
}

/** Whether the operation cannot continue by itself. While it makes progress, its first command is to watch it. */
export function needsOperator(operation: OperationView): boolean {
  return !isOver(operation) && parseCommand(operation.next[0])?.name !== 'restore watch';
}

/** The commands that the operator can run for an operation. */
export function stepsOf({ next }: Pick<OperationView, 'next'>): NextStep[] {
  return next.map(splitCommand);
}

/** `lifeboat doctor  # on h3` → the command, and `On h3`. */
export function splitCommand(line: string): { readonly command: string; readonly note?: string } {
  const { command, note } = splitNote(line);
  return { command, ...(note === undefined ? {} : { note: sentence(note) }) };
}

function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
