import { Argument, type Command } from 'commander';
import type { RunInSession } from '../session.ts';
import { verbatim } from '../terminal/printable.ts';
import { bashCompletion } from './bash.ts';
import { commandTree } from './command-tree.ts';
import { fishCompletion } from './fish.ts';
import { type CompletionPlace, completionPlaces } from './places.ts';
import { zshCompletion } from './zsh.ts';

export const SHELLS = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof SHELLS)[number];

const SCRIPTS: Record<Shell, (places: readonly CompletionPlace[]) => string> = {
  bash: bashCompletion,
  zsh: zshCompletion,
  fish: fishCompletion,
};

/** `lifeboat completion` */
export function addCompletionCommand(program: Command, run: RunInSession): void {
  program
    .command('completion')
    .description('Print the completion script for a shell')
    .addArgument(new Argument('<shell>', 'shell').choices(SHELLS))
    .action((shell: Shell, _options: object, command: Command) =>
      run(command, (session) => {
        const script = completionScript(shell, program);
        session.print({ shell, script }, () => verbatim(script.trimEnd().split('\n')));
        return Promise.resolve(0);
      }),
    );
}

/** Returns the completion script of `program` for `shell`. */
export function completionScript(shell: Shell, program: Command): string {
  return SCRIPTS[shell](completionPlaces(commandTree(program)));
}
