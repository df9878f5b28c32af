import type { Command } from 'commander';
import { addKitOptions } from '../kit/commands.ts';
import type { RunInSession } from '../session.ts';
import type { SourceOptions } from './find-files.ts';
import type { RestoreFilesOptions } from './restore-files.ts';

/** `lifeboat snapshot files` and `restore-files` */
export function addFilesCommands(snapshot: Command, run: RunInSession): void {
  const files = snapshot
    .command('files')
    .description('List the files that a snapshot includes, and compare them with this host');
  addSource(files).action((which: string, options: SourceOptions, command: Command) =>
    run(command, async (session) => {
      // On demand, here and below, so that other commands start fast.
      const { listFiles } = await import('./list-files.ts');
      return await listFiles(session, which, options);
    }),
  );
  const restore = snapshot
    .command('restore-files')
    .description('Put back the files that a snapshot includes; never overwrites')
    .option('--dry-run', 'only show what would be written')
    .option('--to <directory>', 'write below this directory, instead of /');
  addSource(restore).action((which: string, options: RestoreFilesOptions, command: Command) =>
    run(command, async (session) => {
      const { restoreFiles } = await import('./restore-files.ts');
      return await restoreFiles(session, which, options);
    }),
  );
}

function addSource(command: Command): Command {
  return addKitOptions(
    command
      .argument('<snapshot>', 'snapshot ID, or latest')
      .option(
        '--kit <file>',
        'read an off-site copy with this recovery file; needs no agent and no configuration',
      ),
  );
}
