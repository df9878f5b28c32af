import type { Command } from 'commander';
import type { RunInSession } from '../session.ts';
import { addConfigInitCommand } from './config-init-command.ts';

/** `lifeboat config …` */
export function addConfigCommand(program: Command, run: RunInSession): void {
  const group = program.command('config').description('Create and check the configuration file');
  addConfigInitCommand(group, run);
  group
    .command('check')
    .description('Check the configuration file; works without an agent')
    .action((_options: object, command: Command) =>
      run(command, async (session) => {
        // On demand, so that other commands start fast.
        const { runConfigCheck } = await import('./config-check.ts');
        await runConfigCheck(session);
        return 0;
      }),
    );
}
