import { pathExists } from '../../../base/files/directories.ts';
import type { ContainerSettings } from '../../config/config-schema.ts';
import type { KeptProgram } from '../../discovery/kept-program.ts';
import { showUnit } from '../../discovery/show-unit.ts';
import { findBootCommand } from '../../discovery/start-at-boot.ts';
import { commonOptions } from '../common-options.ts';
import { joinByHand } from '../join-by-hand.ts';
import type { HostSections, SectionOf, SupervisorKind } from '../supervisor-kind.ts';
import { Container } from './container.ts';
import { launchOnHostOf } from './join-on-host.ts';
import { keepImageProgram } from './keep-program.ts';
import { findOtherData, nextEtcdOf } from './next-etcd.ts';
import { StartBlock } from './start-block.ts';
import { findStartObstacle } from './start-obstacles.ts';

/** Docker or Podman runs etcd. */
export function containerKind(section: SectionOf<'container'>, host: HostSections): SupervisorKind {
  const { engine, name } = section;
  const container = new Container(section);
  const shared = inContainer(section, host);
  return {
    ...shared,
    etcdName: container.title,
    description: `${container.title} of ${engine}`,
    startCommand: `${engine} start ${name}`,
    logCommand: `${engine} logs --tail 50 ${name}`,
    systemctl: 'systemctl',
    controlsEtcd: true,
    startsUnasked: true,
    isChildOfAgent: false,
    stopsControlPlane: false,
    emptyStartPermitDir: undefined,
    kubelet: undefined,
    agentNeeds: { etcdUnit: undefined, directories: [] },
    open: async (context) => {
      const { openContainerSupervisor } = await import('./container-supervisor.ts');
      return await openContainerSupervisor(
        { ...section, ...commonOptions(host), container: section, owner: host.etcd.owner },
        context,
      );
    },
    reasonNotToOpen: () => describeHold(host),
    nextStart: async (signal) => {
      const next = await nextEtcdOf(await container.require(signal));
      const program = await shared.startProgram(signal);
      if (next === undefined || program === undefined) return undefined;
      const launch = { ...next.launch, argv: next.launch.argv.with(0, program) };
      return { source: container.title, etcd: { ...next, launch, contained: true, unknown: [] } };
    },
    usesConfiguredData: () => Promise.resolve(false),
    bootUnit: async (signal) => {
      const policy = (await container.require(signal)).HostConfig.RestartPolicy.Name;
      const unit = BOOT_UNITS[engine];
      return (await startsAtBoot(engine, policy, signal))
        ? { unit, enableCommand: await findBootCommand(unit, 'systemctl', signal) }
        : undefined;
    },
  };
}

/** A systemd unit runs the container. The engine can also start it: by its restart policy, or for an operator. */
export function withContainer(
  unit: SupervisorKind,
  section: SectionOf<'systemd'> & { readonly container: ContainerSettings },
  host: HostSections,
): SupervisorKind {
  return {
    ...unit,
    ...inContainer(section.container, host),
    startsUnasked: true,
    open: async (context, signal) => {
      const { openContainerSupervisor } = await import('./container-supervisor.ts');
      const options = { ...section, ...commonOptions(host), owner: host.etcd.owner };
      return await openContainerSupervisor({ ...options, byUnit: await unit.open(context, signal) }, context);
    },
    reasonNotToOpen: async () => (await unit.reasonNotToOpen()) ?? (await describeHold(host)),
  };
}

async function describeHold(host: HostSections): Promise<string | undefined> {
  const isHeld =
    (await pathExists(commonOptions(host).holdFile)) ||
    (await new StartBlock(host.etcd.dataDir, undefined).isPlaced());
  return isHeld ? 'etcd is held, and opening the supervisor would change its data directory' : undefined;
}

const BOOT_UNITS = { docker: 'docker.service', podman: 'podman-restart.service' };

/** Since Podman 5.8, its unit has a filter that includes `unless-stopped`. */
async function startsAtBoot(
  engine: ContainerSettings['engine'],
  policy: string,
  signal: AbortSignal,
): Promise<boolean> {
  if (policy !== 'unless-stopped') return policy === 'always';
  if (engine === 'docker') return true;
  const { argv } = await showUnit(BOOT_UNITS.podman, 'systemctl', signal);
  return /should-start-on-boot|unless-stopped/.test(argv.join(' '));
}

type ContainerAnswers = Pick<
  SupervisorKind,
  'container' | 'etcdTarget' | 'startProgram' | 'keepProgram' | 'launchForJoin' | 'etcdUser'
>;

/** The answers that depend on the container, whoever starts it. */
function inContainer(settings: ContainerSettings, { agent, etcd }: HostSections): ContainerAnswers {
  const container = new Container(settings);
  const keepProgram = (signal: AbortSignal): Promise<KeptProgram> =>
    keepImageProgram(container, agent.stateDir, signal);
  const programOf = async (signal: AbortSignal): Promise<string> =>
    etcd.binary ?? (await keepProgram(signal)).path;
  return {
    container: {
      socketUnit: `${settings.engine}.socket`,
      findAddress: container.findAddress,
      usesOtherData: (signal) =>
        container
          .require(signal)
          .then((facts) => findOtherData(facts, etcd))
          .then(Boolean, () => false),
      findObstacle: async (signal) =>
        await findStartObstacle(container, await container.require(signal), signal),
    },
    etcdTarget: { container: settings.name },
    keepProgram,
    startProgram: (signal) =>
      programOf(signal).catch(() => {
        signal.throwIfAborted();
        // The check `etcd.binary` reports the reason.
        return undefined;
      }),
    launchForJoin: async (signal) => {
      const facts = await container.inspect(signal);
      if (facts === undefined) throw joinByHand(`${container.title} does not exist`, etcd);
      return await launchOnHostOf(facts, await programOf(signal), etcd);
    },
    etcdUser: () => Promise.resolve('root'),
  };
}
