import { commandText, parseCommand } from '../../../formats/status/next-command.ts';

interface Step {
  readonly what: string;
  readonly command?: string | undefined;
  readonly host?: string | undefined;
  readonly hosts?: readonly string[];
}

const JOIN_BY_HAND =
  'stop etcd, and move `member` out of its data directory. Run `etcdctl member remove` and `etcdctl member add` against a healthy member, and start etcd with the settings that this prints';

const BY_HAND: ReadonlyMap<string, string> = new Map([
  ['member start', 'start it as you usually do'],
  ['member rejoin', JOIN_BY_HAND],
  ['member replace', JOIN_BY_HAND],
]);

/** Replaces a command that these agents refuse, because they only make backups. Pure. */
export function withoutControl<S extends Step>(step: S, agents: readonly string[]): S {
  const command = parseCommand(step.command);
  if (command === undefined || agents.length === 0) return step;
  if (command.name === 'restore run' && command.options?.['--confirm'] === undefined)
    return {
      ...step,
      what: `${step.what}. The plan lists the commands to type`,
      command: commandText({ ...command, name: 'restore plan' }),
    };
  const byHand = BY_HAND.get(command.name);
  if (byHand === undefined || !concerns(step, agents)) return step;
  return { ...step, what: `${step.what}. By hand: ${byHand}`, command: undefined };
}

function concerns(
  { host, hosts = host === undefined ? [] : [host] }: Step,
  agents: readonly string[],
): boolean {
  return hosts.length === 0 || hosts.some((name) => agents.includes(name));
}
