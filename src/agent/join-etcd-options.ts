import { basename } from 'node:path';
import { AgentError } from '../base/agent-error.ts';
import type { Clock } from '../base/clock.ts';
import type { Config } from '../host/config/config-schema.ts';
import { parseEtcdConfigFile } from '../host/config/etcd-config-file.ts';
import { findEtcd } from '../host/discovery/find-etcd.ts';
import { passesArguments } from '../host/discovery/passes-arguments.ts';
import type { JoinEtcdOptions } from '../recovery/rejoin/join-etcd.ts';
import { launchOfCommand } from './launch-of-command.ts';

/**
 * Finds out how etcd is started on this host. The agent uses this once, to start the etcd that joins the cluster.
 *
 * @throws {AgentError} `JOIN_UNSUPPORTED` if the operator's own command starts etcd, if a start script ignores its
 *   arguments, or if etcd's user could not read the changed configuration file. Also the errors of `findEtcd`.
 */
export async function joinEtcdOptions(
  config: Config,
  clock: Clock,
  signal: AbortSignal,
): Promise<JoinEtcdOptions> {
  const options = await optionsOf(config, clock, signal);
  const [program = ''] = options.launch.argv;
  if (!(await passesArguments(program))) {
    throw new AgentError(
      'JOIN_UNSUPPORTED',
      `${program} starts etcd and ignores its arguments, but the first start of a new member needs other settings. End the command in this script with "$@"`,
    );
  }
  if (WRAPPERS.has(basename(program))) {
    throw new AgentError(
      'JOIN_UNSUPPORTED',
      `${program} runs etcd as another program, so the agent cannot change the settings of the first start. Put the command into a script that ends with "$@"`,
    );
  }
  return options;
}

/** Programs that run their arguments as a command. Settings that are added at the end, or at the beginning, get lost. */
const WRAPPERS = new Set(
  'sh bash dash ash zsh ksh sudo doas su runuser setpriv gosu env nice ionice chrt taskset numactl systemd-run systemd-cat docker podman nerdctl tini dumb-init'.split(
    ' ',
  ),
);

async function optionsOf(
  { supervisor, agent }: Config,
  clock: Clock,
  signal: AbortSignal,
): Promise<JoinEtcdOptions> {
  const common = { stateDir: agent.stateDir, clock };
  switch (supervisor.kind) {
    case 'process':
      return { ...common, launch: await launchOfCommand(supervisor.command, agent.stateDir), asUser: [] };
    case 'systemd': {
      const systemctl = supervisor.systemctl ?? 'systemctl';
      const options = { parseYaml: parseEtcdConfigFile, systemctl, signal };
      const { launch, owner, configFile } = await findEtcd({ unit: supervisor.unit }, options);
      const asUser = setprivCommand(owner);
      if (asUser.length > 0 && configFile !== undefined) {
        throw new AgentError(
          'JOIN_UNSUPPORTED',
          `this agent runs as root, and etcd runs as ${owner ?? ''} with ${configFile}: etcd could not read a changed copy of this file`,
        );
      }
      return { ...common, launch, asUser };
    }
    case 'command':
      throw new AgentError(
        'JOIN_UNSUPPORTED',
        'a custom command starts etcd, so the agent does not know its flags',
      );
  }
}

/** The command prefix that switches to the user of etcd. Empty unless the agent runs as root. */
function setprivCommand(owner: string | undefined): string[] {
  const [user = 'root', group = user] = (owner ?? 'root').split(':');
  if (process.getuid?.() !== 0 || user === 'root') return [];
  return ['setpriv', '--reuid', user, '--regid', group, '--init-groups', '--'];
}
