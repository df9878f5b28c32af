import type { Command } from 'commander';
import type { RunInSession } from '../session.ts';
import type { KitOptions } from './open-kit.ts';

/** Adds the options that name the other files of a kit. */
export function addKitOptions(command: Command): Command {
  return command
    .option('--identity-file <path>', 'file with the secret key of age; - reads it from standard input')
    .option('--s3-credentials <file>', 'credentials of the bucket, as in ~/.aws/credentials')
    .option('--s3-ca <file>', 'CA of the bucket, if the recovery file lacks it')
    .option('--ca <file>', 'CA of the agents, if they use `mesh.tls`')
    .option('--secret-file <file>', 'secret of the agents, if they use `mesh.secretFile`');
}

/** `lifeboat kit check` */
export function addKitCommands(program: Command, run: RunInSession): void {
  const check = program
    .command('kit')
    .description('Check what you keep for the loss of all hosts')
    .command('check')
    .description('Check that a recovery kit opens the newest off-site copy; needs no agent, and only reads')
    .argument('<file>', 'recovery file of any host')
    .option('--all-pieces', 'read the whole log after the copy, also if it is long');
  addKitOptions(check).action((file: string, options: KitOptions, command: Command) =>
    run(command, async (session) => {
      // On demand, so that other commands start fast.
      const { checkKit } = await import('./check-kit.ts');
      return await checkKit(session, file, options);
    }),
  );
}
