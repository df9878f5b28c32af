import { AgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { shellCommand } from '../../../base/text/shell-word.ts';
import { commonOptions } from '../common-options.ts';
import { describeLeftoverPermit } from '../leftover-permit.ts';
import type { HostSections, SectionOf, SupervisorKind } from '../supervisor-kind.ts';
import type { CommandSupervisorOptions } from './command-supervisor.ts';

/** Commands of the operator start and stop etcd. The agent does not know what they run. */
export function commandKind(section: SectionOf<'command'>, host: HostSections): SupervisorKind {
  return {
    etcdName: 'etcd',
    description: 'supervisor.kind: command',
    startCommand: shellCommand(section.start),
    logCommand: shellCommand(section.status),
    etcdTarget: {},
    systemctl: 'systemctl',
    controlsEtcd: true,
    startsUnasked: false,
    container: undefined,
    isChildOfAgent: false,
    stopsControlPlane: false,
    emptyStartPermitDir: undefined,
    kubelet: undefined,
    agentNeeds: { etcdUnit: undefined, directories: [] },
    open: async (context, signal) => {
      const { openCommandSupervisor } = await import('./command-supervisor.ts');
      return await openCommandSupervisor(optionsOf(section, host), context, signal);
    },
    reasonNotToOpen: async () => (await describeLeftoverPermit(host)) ?? (await describeHold(host)),
    nextStart: () => Promise.resolve(undefined),
    startProgram: () => Promise.resolve(undefined),
    keepProgram: undefined,
    usesConfiguredData: () => Promise.resolve(false),
    launchForJoin: () =>
      Promise.reject(
        new AgentError(
          'JOIN_UNSUPPORTED',
          'a custom command starts etcd, so the agent does not know its flags. Use `supervisor.kind: systemd` or `process`',
        ),
      ),
    bootUnit: () => Promise.resolve(undefined),
    etcdUser: () => Promise.resolve(undefined),
  };
}

function optionsOf(section: SectionOf<'command'>, host: HostSections): CommandSupervisorOptions {
  const { start, stop, status, hold, release, timeoutSeconds } = section;
  return {
    ...commonOptions(host),
    start,
    stop,
    status,
    timeoutMs: timeoutSeconds * 1000,
    stateDir: host.agent.stateDir,
    ...(hold === undefined ? {} : { hold }),
    ...(release === undefined ? {} : { release }),
  };
}

async function describeHold(host: HostSections): Promise<string | undefined> {
  const { holdFile } = commonOptions(host);
  if (!(await pathExists(holdFile))) return undefined;
  return `the hold ${holdFile} is active, and opening the supervisor would run the hold command again`;
}
