import { access, constants } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { runCommand } from '../../../base/processes/run-command.ts';
import { shellWord } from '../../../base/text/shell-word.ts';
import { parseEtcdConfigFile } from '../../config/of-etcd/etcd-config-file.ts';
import { pathOf } from '../../discovery/launch/etcd-settings.ts';
import type { EtcdLaunch } from '../../discovery/launch/launch.ts';
import {
  findEtcd,
  nextEtcdOfUnit,
  unwrappedLaunchOf,
  type DiscoveryOptions,
  type FoundEtcd,
} from '../../discovery/member/find-etcd.ts';
import { isFullyKnown } from '../../discovery/mismatches/next-settings.ts';
import { readScript } from '../../discovery/programs/passes-arguments.ts';
import { showUnit } from '../../discovery/systemd/show-unit.ts';
import { findBootCommand } from '../../discovery/systemd/start-at-boot.ts';
import { realPathOf } from '../../procfs/files-below.ts';
import { commonOptions } from '../common-options.ts';
import { describeLeftoverPermit } from '../leftover-permit.ts';
import { requireFlagsReachEtcd } from '../require-flags-reach-etcd.ts';
import type { HostSections, LaunchForJoin, SectionOf, SupervisorKind } from '../supervisor-kind.ts';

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

const TIMEOUT_MS = 20_000;
const FILE_FLAGS = ['cert-file', 'key-file', 'trusted-ca-file'].flatMap((flag) => [flag, `peer-${flag}`]);
/** etcd refuses a flag together with its variable, and ignores all flags beside a configuration file. */
const OVERRIDES_FLAGS =
  /ETCD_(?:INITIAL_CLUSTER|DISCOVERY|CONFIG_FILE)|-config-file|-env-file|(?:^|[;&])\s*(?:\.|source) /m;

/**
 * Reads how the agent can start the etcd of a unit once by itself. Reads the unit and never the running process,
 * because etcd is stopped at that start.
 *
 * @throws {AgentError} `JOIN_UNSUPPORTED` with what to change; as `nextEtcdOfUnit`.
 */
export async function launchOfUnit(unit: string, options: DiscoveryOptions): Promise<LaunchForJoin> {
  const etcd = await nextEtcdOfUnit(unit, options);
  const { launch } = etcd;
  const inUnit = `Let ExecStart= of ${unit} name etcd itself, and put the settings into EnvironmentFile=`;
  if (launch.argv.length === 0) refuse(`systemd shows no command for ${unit}. ${inUnit}`);
  if (launch.notUnderstood !== undefined)
    refuse(`the agent cannot tell what ${launch.notUnderstood} does in the command of ${unit}. ${inUnit}`);
  if (!isFullyKnown(launch))
    refuse(
      `the agent cannot read the settings of ${unit}: ${etcd.unknown.join('; ')}. Let etcd's user read this file`,
    );
  await requireFlagsReachEtcd(launch, inUnit);
  const problem = await findWrapperProblem(launch);
  if (problem !== undefined) refuse(`${problem}. ${inUnit}`);
  await requireFiles(etcd);
  return { launch, asUser: await findUserSwitch(etcd, options.signal) };
}

async function findWrapperProblem({
  argv: [program = '', first = '-'],
}: EtcdLaunch): Promise<string | undefined> {
  const script = await readScript(program);
  if (script === undefined)
    return basename(program).startsWith('etcd') ? undefined : `${program} is not etcd`;
  if (!first.startsWith('-')) return `${program} needs the argument ${first}, which is no flag of etcd`;
  if (!OVERRIDES_FLAGS.test(script.replaceAll(/^\s*#.*$/gm, ''))) return undefined;
  return `${program} can give etcd settings that conflict with those of the first start of a new member`;
}

/** etcd then has the groups and the file system of the agent, not those of its own unit. */
async function requireFiles({ launch }: FoundEtcd): Promise<void> {
  const files = FILE_FLAGS.flatMap((flag) => pathOf(launch, flag) ?? []);
  for (const path of files) {
    try {
      await access(path, constants.R_OK);
    } catch (error) {
      refuse(
        `the agent starts a new member once by itself, and cannot use ${path}: ${messageOf(error)}. Let etcd's user read this file, outside of /home, /root and /tmp`,
      );
    }
  }
}

/** Returns the command prefix that switches to the user of etcd. Empty unless only the agent runs as root. */
async function findUserSwitch({ owner, configFile }: FoundEtcd, signal: AbortSignal): Promise<string[]> {
  const [user = 'root', group = user] = (owner ?? 'root').split(':');
  if (process.getuid?.() !== 0 || user === 'root') return [];
  if (configFile !== undefined) {
    refuse(
      `this agent runs as root, and etcd runs as ${user} with ${configFile}: etcd could not read a changed copy of this file. Remove User=root from the unit of the agent, and run \`systemctl daemon-reload\` and \`lifeboat init\``,
    );
  }
  const args = ['--reuid', user, '--regid', group, '--init-groups', '--'];
  const { exitStatus, stderr } = await runCommand('setpriv', [...args, 'true'], {
    signal,
    timeoutMs: TIMEOUT_MS,
  });
  if (exitStatus !== 0)
    refuse(
      `this agent runs as root, and cannot start etcd as ${user}: ${stderr.trim()}. Run \`lifeboat init\``,
    );
  return ['setpriv', ...args];
}

function refuse(message: string): never {
  throw new AgentError('JOIN_UNSUPPORTED', message);
}
