import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { buildProgram } from '../../../src/cli/command-line.ts';
import { commandTree, flattenTree } from '../../../src/cli/completion/command-tree.ts';
import { parseOnly, sinks } from './parse-only.ts';

/** The arguments after `lifeboat`, as a shell splits them, without a redirection. */
function argumentsOf(commandLine: string): string[] {
  const [command = ''] = commandLine.split(' > ');
  return [...command.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, bare = '']) => quoted ?? bare).slice(1);
}

const commands = flattenTree(commandTree(buildProgram(sinks(), () => Promise.resolve())));

test('every command has an example', () => {
  const missing = commands.filter(
    (command) => command.commands.length === 0 && command.examples.length === 0,
  );
  expect(missing.map(({ words }) => words.join(' '))).toEqual([]);
});

const examples = commands.flatMap(({ words, examples }) =>
  examples.map(({ commandLine }) => ({ commandLine, words })),
);

test.each(examples)('the example `$commandLine` is valid', async ({ commandLine, words }) => {
  const parsed = await parseOnly(argumentsOf(commandLine));
  // The examples of `lifeboat` itself are those of its subcommands.
  expect(parsed.slice(0, words.length)).toEqual(words);
  expect(parsed).not.toEqual([]);
});

test('every command, argument and option has a description', () => {
  const program = buildProgram(sinks(), () => Promise.resolve());
  const undescribed: string[] = [];
  const visit = (command: Command): void => {
    const parts = [...command.registeredArguments.map((argument) => argument), ...command.options];
    if (command.description() === '') undescribed.push(command.name());
    for (const part of parts) {
      if (part.description === '') undescribed.push(`${command.name()} ${part.name()}`);
    }
    command.commands.forEach(visit);
  };
  visit(program);
  expect(undescribed).toEqual([]);
});
