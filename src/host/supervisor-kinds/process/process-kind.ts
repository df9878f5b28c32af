import { shellWord } from '../../../base/text/shell-word.ts';
import { splitEnv } from '../../config/of-etcd/etcd-command.ts';
import { parseEtcdConfigFile } from '../../config/of-etcd/etcd-config-file.ts';
import { settingsOf } from '../../discovery/launch/etcd-settings.ts';
import type { EtcdLaunch } from '../../discovery/launch/launch.ts';
import { readConfigFile } from '../../discovery/launch/read-config-file.ts';
import { commonOptions } from '../common-options.ts';
import { requireFlagsReachEtcd } from '../require-flags-reach-etcd.ts';
import type { HostSections, SectionOf, SupervisorKind } from '../supervisor-kind.ts';
import type { ProcessOptions } from './process-supervisor.ts';

/** The agent runs etcd as a process. */
export function processKind(section: SectionOf<'process'>, host: HostSections): SupervisorKind {
  const { command, logFile } = section;
  return {
    etcdName: 'etcd',
    description: 'supervisor.kind: process',
    // The agent starts etcd by itself, unless an operation stopped it.
    startCommand: 'lifeboat restore status',
    logCommand: `tail -n 50 ${shellWord(logFile)}`,
    etcdTarget: {},
    systemctl: 'systemctl',
    controlsEtcd: true,
    startsUnasked: false,
    container: undefined,
    isChildOfAgent: true,
    stopsControlPlane: false,
    emptyStartPermitDir: undefined,
    kubelet: undefined,
    agentNeeds: { etcdUnit: undefined, directories: [] },
    open: async ({ refuseStart, waitsForPeers, ...context }) => {
      const { openProcessSupervisor } = await import('./process-supervisor.ts');
      return await openProcessSupervisor(
        { ...optionsOf(section, host), refuseStart, waitsForPeers },
        context,
      );
    },
    reasonNotToOpen: () => Promise.resolve('the agent runs etcd itself, and the agent is not reachable'),
    nextStart: async () => {
      const launch = await launchOfCommand(command, host.agent.stateDir);
      const unknown = ['etcd also gets the environment of the agent'];
      const etcd = { launch, settings: settingsOf(launch), unknown, contained: false };
      return { source: 'the agent', etcd };
    },
    startProgram: () => Promise.resolve(command[0]),
    keepProgram: undefined,
    usesConfiguredData: () => Promise.resolve(false),
    launchForJoin: async () => {
      const launch = await launchOfCommand(command, host.agent.stateDir);
      await requireFlagsReachEtcd(launch, 'Put the command into a script that ends with "$@"');
      return { launch, asUser: [] };
    },
    bootUnit: () => Promise.resolve(undefined),
    etcdUser: () => Promise.resolve(undefined),
  };
}

function optionsOf(section: SectionOf<'process'>, host: HostSections): ProcessOptions {
  const { command, logFile, stopTimeoutSeconds, restartBackoff, onAgentStop } = section;
  return {
    ...commonOptions(host),
    command,
    stateDir: host.agent.stateDir,
    logFile,
    stopTimeoutMs: stopTimeoutSeconds * 1000,
    restartBackoff: {
      firstMs: restartBackoff.firstSeconds * 1000,
      longestMs: restartBackoff.longestSeconds * 1000,
    },
    onAgentStop,
  };
}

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
