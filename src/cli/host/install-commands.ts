import type { Command } from 'commander';
import type { RunInSession, Session } from '../session.ts';
import { withStop } from '../stop-signals.ts';
import type { HowOptions, InstallOptions } from './install.ts';

/** `lifeboat install` and `lifeboat uninstall` */
export function addInstallCommands(program: Command, run: RunInSession): void {
  withHow(program.command('install'))
    .description('Install the program, the systemd units and the user from this unpacked tarball')
    .option('--prefix <directory>', 'installation directory', '/usr/local')
    .option('--unit <name>', 'systemd unit of etcd; restores prevent it from starting', 'etcd.service')
    .option('--user <name>', 'user of etcd and the agent; created if missing', 'etcd')
    .action((options: InstallOptions, command: Command) =>
      run(command, (session) => withStop(session, (signal) => install(session, options, signal))),
    );
  withHow(program.command('uninstall'))
    .description('Remove the installed files; keep the configuration, the snapshots and etcd')
    .action((options: HowOptions, command: Command) =>
      run(command, (session) => withStop(session, (signal) => uninstall(session, options, signal))),
    );
}

function withHow(command: Command): Command {
  return command.option('--yes', 'do not prompt').option('--dry-run', 'show the changes without making them');
}

/** Imports the installer on demand, so that other commands start fast. */
async function install(session: Session, options: InstallOptions, signal: AbortSignal): Promise<number> {
  const { installOnHost } = await import('./install.ts');
  return await installOnHost(session, options, signal);
}

async function uninstall(session: Session, options: HowOptions, signal: AbortSignal): Promise<number> {
  const { uninstallFromHost } = await import('./install.ts');
  return await uninstallFromHost(session, options, signal);
}
