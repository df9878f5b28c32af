import type { Command } from 'commander';
import { AgentError } from '../base/agent-error.ts';
import { hasControlCharacters } from '../base/control-characters.ts';

/** The names in the help for values that are paths, or can be. */
const PATH_NAME = /^(path|files?|directory|snapshots?|before|after)$/;

/**
 * Checks the paths in the options and arguments of a parsed command. Nobody could read such a path in a message, or paste it.
 *
 * @throws {AgentError} `USAGE`
 */
export function refuseControlCharacters(command: Command): void {
  const options = command.options.map((option) => ({
    label: option.long ?? option.flags,
    name: /[<[](\w+)/.exec(option.flags)?.[1] ?? '',
    value: command.getOptionValue(option.attributeName()) as unknown,
  }));
  const positional = command.registeredArguments.map((argument, index) => ({
    label: `<${argument.name()}>`,
    name: argument.name(),
    value: command.processedArgs[index] as unknown,
  }));
  for (const { label, name, value } of [...options, ...positional]) {
    if (PATH_NAME.test(name)) for (const path of [value].flat()) requirePlainPath(label, path);
  }
  if (command.parent !== null) refuseControlCharacters(command.parent);
}

/** @throws {AgentError} `USAGE` if `path` is a text with control characters. */
export function requirePlainPath(label: string, path: unknown): void {
  if (typeof path !== 'string' || !hasControlCharacters(path)) return;
  throw new AgentError(
    'USAGE',
    `${label} ${JSON.stringify(path)}: a path must not contain control characters`,
  );
}
