import { asAgentError } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { runCheckedCommand, runCommand } from '../../base/processes/run-command.ts';

const TIMEOUT_MS = 60_000;
/** The unit of the agent allows 10 minutes to start, when it resumes a restore, and 2.5 minutes to stop. */
const JOB_TIMEOUT_MS = 15 * 60_000;

/** Reports whether systemd is running. It usually is not in a container or during an image build. */
export async function hasSystemd(): Promise<boolean> {
  return await pathExists('/run/systemd/system');
}

/** Runs `systemctl`. Throws `COMMAND_FAILED` with the last lines of its output. */
export async function systemctl(args: readonly string[], signal: AbortSignal): Promise<void> {
  const timeoutMs = ['start', 'stop', 'restart'].includes(args[0] ?? '') ? JOB_TIMEOUT_MS : TIMEOUT_MS;
  await runCheckedCommand('systemctl', args, { signal, timeoutMs });
}

/** Returns the units of all agents that are running or starting on this host. */
export async function runningAgents(signal: AbortSignal): Promise<string[]> {
  const states = '--state=active,activating,reloading';
  const patterns = ['lifeboat.service', 'lifeboat@*.service'];
  const { stdout } = await runCheckedCommand(
    'systemctl',
    ['list-units', '--all', '--plain', '--no-legend', states, ...patterns],
    { signal, timeoutMs: TIMEOUT_MS },
  );
  return stdout
    .split('\n')
    .flatMap((line) => line.trim().split(/\s+/)[0] ?? [])
    .filter((unit) => unit !== '');
}

/** Reports whether the .deb is installed. False on a host without dpkg. */
export async function debianPackageInstalled(signal: AbortSignal): Promise<boolean> {
  const args = ['--show', '--showformat=${db:Status-Status}', 'etcd-lifeboat'];
  try {
    const { stdout } = await runCommand('dpkg-query', args, { signal, timeoutMs: TIMEOUT_MS });
    return !['', 'not-installed', 'config-files'].includes(stdout.trim());
  } catch (error) {
    if (asAgentError(error).code === 'COMMAND_NOT_FOUND') return false;
    throw error;
  }
}

/** Reports whether the user exists. */
export async function userExists(name: string, signal: AbortSignal): Promise<boolean> {
  const { exitStatus } = await runCommand('getent', ['passwd', name], { signal, timeoutMs: TIMEOUT_MS });
  return exitStatus === 0;
}

/** Creates a system user with a group of the same name, without password, shell or home directory. */
export async function createSystemUser(name: string, signal: AbortSignal): Promise<void> {
  const { exitStatus } = await runCommand('getent', ['group', name], { signal, timeoutMs: TIMEOUT_MS });
  const group = exitStatus === 0 ? ['--gid', name] : ['--user-group'];
  const home = ['--home-dir', '/var/lib/etcd', '--no-create-home', '--shell', '/usr/sbin/nologin'];
  await runCheckedCommand('useradd', ['--system', ...group, ...home, name], {
    signal,
    timeoutMs: TIMEOUT_MS,
  });
}
