import { expect, test } from 'vitest';
import { buildProgram } from '../../../src/cli/command-line.ts';
import { commandTree, flattenTree } from '../../../src/cli/completion/command-tree.ts';
import { typed } from '../../support/command-line.ts';
import { sinks } from './parse-only.ts';

const commands = flattenTree(commandTree(buildProgram(sinks(), () => Promise.resolve())));

async function helpOf(words: readonly string[]): Promise<string> {
  return (await typed([...words, '--help'])).stdout;
}

test('the help begins with the set-up and the emergency', async () => {
  expect(await helpOf([])).toMatch(/^Usage: .*\n\n.*\n\nSet up:\n {2}init (.+\n)+\nIn an emergency:\n/);
});

test('the help lists each subcommand once', async () => {
  for (const { words, commands: below } of commands.filter((each) => each.commands.length > 0)) {
    const listed = (await helpOf(words)).match(/(?<=^ {2})(?!help )[a-z][a-z-]*(?= {2}|$)/gm) ?? [];
    expect(listed.toSorted()).toEqual(below.map((each) => each.words.at(-1)).toSorted());
  }
});

test('in a pipe, each help fits 80 columns apart from its examples, and has no inner terms', async () => {
  for (const { words } of commands) {
    const help = await helpOf(words);
    expect(help.split('\n').filter((line) => line.length > 80 && !line.startsWith('  lifeboat '))).toEqual(
      [],
    );
    expect(help).not.toMatch(/ (piece|chain|base|origin|mark|checkpoint|generation|grade|gate)s?\b/i);
  }
});
