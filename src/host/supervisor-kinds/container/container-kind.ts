import { createWriteStream } from 'node:fs';
import { chmod, lstat, mkdir, mkdtemp, readlink, rm, stat } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { namesIn, pathExists } from '../../../base/files/directories.ts';
import { PARTIAL_SUFFIX, renameDurably } from '../../../base/files/durable-file.ts';
import { runCheckedCommand } from '../../../base/processes/run-command.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import { adoptTree, parseOwner } from '../../../etcd/data-directory/ownership.ts';
import type { ContainerFacts } from '../../../formats/host/container-inspect.ts';
import type { ContainerSettings } from '../../config/sections/config-schema.ts';
import { PROGRAM_DIRECTORIES } from '../../discovery/pods/image-program.ts';
import type { KeptProgram } from '../../discovery/pods/kept-program.ts';
import { etcdVersion } from '../../discovery/programs/etcd-version.ts';
import { IMAGE_PROGRAMS, MAX_OPEN_PATHS } from '../../discovery/programs/other-user.ts';
import { showUnit } from '../../discovery/systemd/show-unit.ts';
import { findBootCommand } from '../../discovery/systemd/start-at-boot.ts';
import { commonOptions } from '../common-options.ts';
import { joinByHand } from '../join-by-hand.ts';
import type { HostSections, LaunchForJoin, SectionOf, SupervisorKind } from '../supervisor-kind.ts';
import { launchInside, volumesOf } from './container-facts.ts';
import { Container } from './container.ts';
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

/**
 * With the network and the files of the host, the copy of etcd's program can stand in for its container.
 *
 * @throws {AgentError} `JOIN_UNSUPPORTED` with the steps by hand.
 */
async function launchOnHostOf(
  facts: ContainerFacts,
  program: string,
  configured: HostSections['etcd'],
): Promise<LaunchForJoin> {
  const refuse = (found: string): AgentError =>
    joinByHand(`the container ${facts.Name} ${found}`, configured);
  if (facts.HostConfig.NetworkMode !== 'host') throw refuse('does not use the network of the host');
  const next = await nextEtcdOf(facts);
  if (next === undefined || next.configFile !== undefined)
    throw refuse('starts etcd with a script or a configuration file');
  if (next.unmapped.length > 0) throw refuse(`has ${next.unmapped.join(', ')} on no volume`);
  // Root prepares this start, so a variable such as LD_PRELOAD must not come from the image.
  const environment = Object.fromEntries(
    Object.entries(next.launch.environment).filter(([name]) => name.startsWith('ETCD_')),
  );
  const launch = { ...next.launch, argv: [program, ...next.launch.argv.slice(1)], environment };
  const values = [...launch.argv, ...Object.values(environment)];
  const paths = volumesOf(facts).filter((path) => values.some((value) => value.includes(path)));
  if (paths.length > MAX_OPEN_PATHS)
    throw refuse(`has the files of etcd on more than ${MAX_OPEN_PATHS} volumes`);
  if (configured.owner === undefined) throw refuse('has an unknown user, because etcd.owner is not set');
  return { launch, asUser: [], otherUser: { ...(await parseOwner(configured.owner)), paths } };
}

const UNPACK_TIMEOUT_MS = 60_000;
const MAX_PATHS = 32;
const copying = new OneAtATime();

/**
 * Returns a copy of the etcd in the image of a container, and makes it if there is none. While the
 * container or its engine is away, returns the last copy.
 *
 * @throws {AgentError} `COMMAND_NOT_FOUND`, `SUPERVISOR_FAILED`, and the errors of `etcdVersion`.
 */
async function keepImageProgram(
  container: Container,
  stateDir: string,
  signal: AbortSignal,
): Promise<KeptProgram> {
  const root = join(stateDir, IMAGE_PROGRAMS);
  const image = await container.require(signal).then(
    (facts) => copying.run(() => copyOnce(container, { facts, root }, signal)),
    async (error: unknown) => {
      const last = (await namesIn(root)).find((name) => !name.includes(PARTIAL_SUFFIX));
      if (last === undefined) throw error;
      return last;
    },
  );
  const path = join(root, image, 'etcd');
  return { path, version: (await etcdVersion({ etcdPath: path, searchPath: '' }, signal)) ?? '' };
}

async function copyOnce(
  container: Container,
  { facts, root }: { readonly facts: ContainerFacts; readonly root: string },
  signal: AbortSignal,
): Promise<string> {
  if (await pathExists(join(root, facts.Image, 'etcd'))) return facts.Image;
  await mkdir(root, { recursive: true, mode: 0o700 });
  const others = await namesIn(root);
  const partial = await mkdtemp(join(root, PARTIAL_SUFFIX));
  try {
    await download(container, { paths: pathsOfEtcd(facts), to: partial }, signal);
    await chmod(join(partial, 'etcd'), 0o755);
    await adoptTree(partial, await stat(root), 0o755);
    for (const name of others) await rm(join(root, name), { recursive: true, force: true });
    await renameDurably(partial, join(root, facts.Image));
    return facts.Image;
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}

function pathsOfEtcd(facts: ContainerFacts): Set<string> {
  const {
    argv: [program = ''],
    environment,
    workingDirectory = '/',
  } = launchInside(facts);
  const named = program.endsWith('/etcd') ? [resolve(workingDirectory, program)] : [];
  const directories = [...(environment['PATH']?.split(':') ?? []), ...PROGRAM_DIRECTORIES];
  return new Set([...named, ...directories.map((directory) => join('/', directory, 'etcd'))]);
}

async function download(
  container: Container,
  { paths, to }: { readonly paths: Set<string>; readonly to: string },
  signal: AbortSignal,
): Promise<void> {
  const [archive, program] = [join(to, 'archive.tar'), join(to, 'etcd')];
  const save = (body: IncomingMessage): Promise<true> =>
    pipeline(body, createWriteStream(archive)).then(() => true);
  for (const path of paths) {
    if ((await container.readArchive(path, save, signal)) !== true) continue;
    const unpack = [
      '-xf',
      archive,
      '-C',
      to,
      '--no-same-owner',
      '--no-same-permissions',
      '--no-recursion',
      'etcd',
    ];
    await runCheckedCommand('tar', unpack, { signal, timeoutMs: UNPACK_TIMEOUT_MS });
    await rm(archive);
    const found = await lstat(program);
    if (found.isFile()) return;
    // On the host, a link would lead to a file of the host.
    if (found.isSymbolicLink() && paths.size < MAX_PATHS)
      paths.add(resolve(dirname(path), await readlink(program)));
    await rm(program, { recursive: true });
  }
  const advice = 'Install the same version of etcd on this host, and set `etcd.binary`';
  throw new AgentError('COMMAND_NOT_FOUND', `${container.title} has no program etcd in its PATH. ${advice}`);
}
