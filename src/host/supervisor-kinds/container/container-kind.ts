import { pathExists } from '../../../base/files/directories.ts';
import type { ContainerSettings } from '../../config/config-schema.ts';
import type { KeptProgram } from '../../discovery/kept-program.ts';
import { findBootCommand } from '../../discovery/start-at-boot.ts';
import { commonOptions } from '../common-options.ts';
import { joinByHand } from '../join-by-hand.ts';
import type { HostSections, SectionOf, SupervisorKind } from '../supervisor-kind.ts';
import { Container } from './container.ts';
import { launchOnHostOf } from './join-on-host.ts';
import { keepImageProgram } from './keep-program.ts';
import { nextEtcdOf } from './next-etcd.ts';
import { StartBlock } from './start-block.ts';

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
    reasonNotToOpen: async () => {
      const isHeld =
        (await pathExists(commonOptions(host).holdFile)) ||
        (await new StartBlock(host.etcd.dataDir, undefined).isPlaced());
      return isHeld ? 'etcd is held, and opening the supervisor would change its data directory' : undefined;
    },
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
      const { unit, policies } = AT_BOOT[engine];
      return policies.includes(policy)
        ? { unit, enableCommand: await findBootCommand(unit, 'systemctl', signal) }
        : undefined;
    },
  };
}

/** The unit that starts the containers with these restart policies. */
const AT_BOOT = {
  docker: { unit: 'docker.service', policies: ['always', 'unless-stopped'] },
  podman: { unit: 'podman-restart.service', policies: ['always'] },
};

type ContainerAnswers = Pick<
  SupervisorKind,
  'container' | 'etcdTarget' | 'startProgram' | 'keepProgram' | 'launchForJoin' | 'etcdUser'
>;

/** The answers that depend on the container, whoever starts it. */
export function inContainer(settings: ContainerSettings, { agent, etcd }: HostSections): ContainerAnswers {
  const container = new Container(settings);
  const keepProgram = (signal: AbortSignal): Promise<KeptProgram> =>
    keepImageProgram(container, agent.stateDir, signal);
  const programOf = async (signal: AbortSignal): Promise<string> =>
    etcd.binary ?? (await keepProgram(signal)).path;
  return {
    container: { socketUnit: `${settings.engine}.socket`, findAddress: container.findAddress },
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
