import { basename } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { EtcdLaunch } from '../discovery/launch/launch.ts';
import { passesArguments } from '../discovery/programs/passes-arguments.ts';

/** Programs that run their arguments as a command. Settings that are added at the end, or at the beginning, get lost. */
const WRAPPERS = new Set(
  'sh bash dash ash zsh ksh sudo doas su runuser setpriv gosu env nice ionice chrt taskset numactl systemd-run systemd-cat docker podman nerdctl tini dumb-init'.split(
    ' ',
  ),
);

/**
 * Checks that the flags which the agent adds for a join reach etcd.
 *
 * @param instead - What to do if a wrapper runs etcd.
 * @throws {AgentError} `JOIN_UNSUPPORTED` if a start script ignores its arguments, or if a wrapper runs etcd.
 */
export async function requireFlagsReachEtcd(
  { argv: [program = ''] }: EtcdLaunch,
  instead: string,
): Promise<void> {
  if (!(await passesArguments(program))) {
    throw new AgentError(
      'JOIN_UNSUPPORTED',
      `${program} starts etcd and ignores its arguments, but the first start of a new member needs other settings. End the command in this script with "$@"`,
    );
  }
  if (WRAPPERS.has(basename(program))) {
    throw new AgentError(
      'JOIN_UNSUPPORTED',
      `${program} runs etcd as another program, so the agent cannot change the settings of the first start. ${instead}`,
    );
  }
}
