import { splitEnv } from '../../config/etcd-command.ts';
import { parseEtcdConfigFile } from '../../config/etcd-config-file.ts';
import type { EtcdLaunch } from '../../discovery/launch.ts';
import { readConfigFile } from '../../discovery/read-config-file.ts';

/**
 * Reads how `supervisor.command` starts etcd, with the configuration file of etcd.
 *
 * @throws {AgentError} `FILE_UNREADABLE` for the configuration file.
 */
export async function launchOfCommand(command: readonly string[], stateDir: string): Promise<EtcdLaunch> {
  const { variables, words } = splitEnv(command);
  const launch = { argv: words, environment: Object.fromEntries(variables), workingDirectory: stateDir };
  const file = await readConfigFile(launch, parseEtcdConfigFile);
  return file === undefined ? launch : { ...launch, configFile: file.content };
}
