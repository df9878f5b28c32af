import { PassThrough } from 'node:stream';
import type { Command } from 'commander';
import { buildProgram } from '../../../src/cli/command-line.ts';

/** Parses without running the command. Returns the words of the command that would run. */
export async function parseOnly(args: readonly string[]): Promise<string[]> {
  let parsed: Command | undefined;
  const program = buildProgram(sinks(), (command) => {
    parsed = command;
    return Promise.resolve();
  });
  await program.parseAsync(args, { from: 'user' });
  const words: string[] = [];
  for (let at = parsed; at?.parent; at = at.parent) words.unshift(at.name());
  return words;
}

export function sinks(): Parameters<typeof buildProgram>[0] {
  const terminal = { stdin: new PassThrough(), stdout: new PassThrough(), stderr: new PassThrough() };
  return { release: '0.1.0', terminal };
}
