import type { Proposal } from '../../../formats/recovery/plan.ts';
import { commandText, parseCommand, type NextCommand } from '../../../formats/status/next-command.ts';

/** A `Proposal` inside the agent. By default, it is for any host and loses nothing. */
export interface Advice extends Pick<Proposal, 'action' | 'what' | 'lostRevisions'> {
  readonly hosts?: readonly string[];
  readonly loss?: string;
  readonly command?: NextCommand | undefined;
  /** For example `only if h3 is off for good`. */
  readonly condition?: string | undefined;
}

export function proposalOf({
  hosts = [],
  loss = 'nothing',
  command,
  condition,
  ...advice
}: Advice): Proposal {
  const what = condition === undefined ? advice.what : `${condition}: ${advice.what}`;
  return { ...advice, hosts: [...hosts], what, loss, ...(command && { command: commandText(command) }) };
}

/** For example `start etcd on h2. Loses nothing. lifeboat member start`. */
export function adviceSentence(advice: Advice): string {
  const { what, loss, command } = proposalOf(advice);
  return `${what}. Loses ${loss}.${command === undefined ? '' : ` ${command}`}`;
}

/** Whether a proposal of a plan runs that plan. */
export function runsPlan({ command }: Proposal): boolean {
  return parseCommand(command)?.options?.['--confirm'] !== undefined;
}
