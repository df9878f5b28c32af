import type { Config } from '../host/config/config-schema.ts';
import { parseEtcdConfigFile } from '../host/config/etcd-config-file.ts';
import type { NextStart } from '../host/discovery/check-next-start.ts';
import { settingsOf } from '../host/discovery/etcd-settings.ts';
import { nextEtcdOfUnit } from '../host/discovery/find-etcd.ts';
import { launchOfCommand } from './launch-of-command.ts';

/**
 * Reads how the next start runs etcd. Returns `undefined` if commands of the operator start etcd.
 *
 * @throws {AgentError} `SUPERVISOR_FAILED`; `FILE_UNREADABLE` for the configuration file of etcd.
 */
export async function nextStart(
  { supervisor, agent }: Pick<Config, 'supervisor' | 'agent'>,
  signal: AbortSignal,
): Promise<NextStart | undefined> {
  switch (supervisor.kind) {
    case 'process': {
      const launch = await launchOfCommand(supervisor.command, agent.stateDir);
      const unknown = ['etcd also gets the environment of the agent'];
      const etcd = { launch, settings: settingsOf(launch), unknown, contained: false };
      return { source: 'the agent', etcd };
    }
    case 'systemd': {
      const { unit, systemctl = 'systemctl' } = supervisor;
      const options = { parseYaml: parseEtcdConfigFile, systemctl, signal };
      return { source: unit, etcd: await nextEtcdOfUnit(unit, options) };
    }
    case 'command':
      return undefined;
  }
}
