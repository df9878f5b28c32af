import { dirname } from 'node:path';
import { AgentError } from '../../../base/agent-error.ts';
import { shellWord } from '../../../base/shell-word.ts';
import { parseEtcdConfigFile } from '../../config/etcd-config-file.ts';
import {
  findEtcd,
  nextEtcdOfUnit,
  unwrappedLaunchOf,
  type DiscoveryOptions,
} from '../../discovery/find-etcd.ts';
import { showUnit } from '../../discovery/show-unit.ts';
import { findBootCommand } from '../../discovery/start-at-boot.ts';
import { realPathOf } from '../../procfs/files-below.ts';
import { commonOptions } from '../common-options.ts';
import { describeLeftoverPermit } from '../leftover-permit.ts';
import type { HostSections, SectionOf, SupervisorKind } from '../supervisor-kind.ts';
import { launchOfUnit } from './launch-of-unit.ts';

/** systemd runs etcd as a unit. */
export function systemdKind(section: SectionOf<'systemd'>, host: HostSections): SupervisorKind {
  const { unit, systemctl = 'systemctl' } = section;
  const runtimeDir = dirname(host.agent.controlSocket);
  const discovery = (signal: AbortSignal): DiscoveryOptions => ({
    parseYaml: parseEtcdConfigFile,
    systemctl,
    signal,
  });
  return {
    etcdName: unit,
    description: unit,
    startCommand: `systemctl start ${shellWord(unit)}`,
    logCommand: `journalctl -u ${shellWord(unit)} -n 50`,
    etcdTarget: { unit },
    systemctl,
    controlsEtcd: true,
    startsUnasked: false,
    container: undefined,
    isChildOfAgent: false,
    stopsControlPlane: false,
    emptyStartPermitDir: runtimeDir,
    kubelet: undefined,
    agentNeeds: { etcdUnit: unit, directories: [] },
    open: async (context) => {
      const { openSystemdSupervisor } = await import('./systemd-supervisor.ts');
      const options = {
        ...commonOptions(host),
        unit,
        systemctl,
        runtimeDir,
        stopTimeoutMs: section.stopTimeoutSeconds * 1000,
        startTimeoutMs: section.startTimeoutSeconds * 1000,
      };
      return await openSystemdSupervisor(options, context);
    },
    reasonNotToOpen: () => describeLeftoverPermit(host),
    nextStart: async (signal) => ({ source: unit, etcd: await nextEtcdOfUnit(unit, discovery(signal)) }),
    startProgram: (signal) => programOfUnit(unit, systemctl, signal),
    keepProgram: undefined,
    usesConfiguredData: (signal) => unitUsesData(unit, host.etcd.dataDir, discovery(signal)),
    launchForJoin: (signal) => launchOfUnit(unit, discovery(signal)),
    bootUnit: async (signal) => ({ unit, enableCommand: await findBootCommand(unit, systemctl, signal) }),
    etcdUser: (signal) => userOfUnit(unit, signal),
  };
}

async function programOfUnit(
  unit: string,
  systemctl: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    return (await unwrappedLaunchOf(await showUnit(unit, systemctl, signal))).argv[0];
  } catch {
    signal.throwIfAborted();
    // The check of the supervisor reports this failure.
    return undefined;
  }
}

async function unitUsesData(unit: string, dataDir: string, options: DiscoveryOptions): Promise<boolean> {
  const found = await findEtcd({ unit }, options).catch(() => undefined);
  options.signal.throwIfAborted();
  if (found?.settings.dataDir === undefined || found.unknown.length > 0) return false;
  return (await realPathOf(found.settings.dataDir)) === (await realPathOf(dataDir));
}

async function userOfUnit(unit: string, signal: AbortSignal): Promise<string> {
  const { loadState, user } = await showUnit(unit, 'systemctl', signal);
  if (loadState !== 'loaded')
    throw new AgentError(
      'ETCD_NOT_FOUND',
      `systemd reports the load state ${loadState || 'unknown'} for ${unit}`,
    );
  return user === '' ? 'root' : user;
}
