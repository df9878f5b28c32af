import { readlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { runCheckedCommand } from '../../../base/processes/run-command.ts';
import { containerFacts, type ContainerFacts } from '../../../formats/host/container-inspect.ts';
import type { ContainerSettings } from '../../config/sections/config-schema.ts';
import { listEtcds, listPrograms, readEtcdProcess } from '../../discovery/launch/etcd-processes.ts';
import type { EtcdSettings } from '../../discovery/launch/etcd-settings.ts';
import type { FoundEtcd } from '../../discovery/launch/found-etcd.ts';
import { runningEtcd, type DiscoveryOptions } from '../../discovery/member/find-etcd.ts';
import { UNKNOWN_ENGINE } from '../../discovery/pods/container-etcd.ts';
import { showUnit } from '../../discovery/systemd/show-unit.ts';
import { isBelowAny } from '../../procfs/files-below.ts';
import { mountsOf } from '../../procfs/mount-table.ts';
import { sessionOf } from '../../procfs/process-identity.ts';
import { addressOfContainer, pidOfContainer, urlsFromHost, volumesOf } from './container-facts.ts';
import { nextEtcdOf, REMOVED_AT_STOP } from './next-etcd.ts';

type Engine = ContainerSettings['engine'];

interface Inspected {
  readonly engine: Engine;
  readonly facts: ContainerFacts;
}

const TIMEOUT_MS = 60_000;
/** Both engines give a container its /etc/hostname or /etc/hosts from a directory with its ID. */
const FILE_OF_CONTAINER =
  /\/(overlay-|vfs-|btrfs-|zfs-)?containers\/([0-9a-f]{64})\/(?:userdata\/)?host(?:s|name)$/;

/** Adds the container of a running etcd, if root's Docker or Podman has it. */
export async function withContainerOf(etcd: FoundEtcd, options: DiscoveryOptions): Promise<FoundEtcd> {
  const { pid } = etcd;
  if (pid === undefined) return etcd;
  const [, driver, id] =
    (await mountsOf(pid)).map(({ root }) => FILE_OF_CONTAINER.exec(root)).find((match) => match !== null) ??
    [];
  const inspected =
    id === undefined ? undefined : await inspect(driver === undefined ? 'docker' : 'podman', id, options);
  if (inspected === undefined || !(await runsIn(pid, inspected.facts))) return etcd;
  return await describe(etcd, inspected, options);
}

/** Finds the etcd of a container, which may be stopped. @throws {AgentError} `ETCD_NOT_FOUND` */
export async function etcdOfNamedContainer(name: string, options: DiscoveryOptions): Promise<FoundEtcd> {
  // `docker` can be a script that runs Podman.
  const inspected = (await inspect('podman', name, options)) ?? (await inspect('docker', name, options));
  if (inspected === undefined)
    throw new AgentError('ETCD_NOT_FOUND', `neither Podman nor Docker shows a container ${name}`);
  for (const pid of await listEtcds())
    if (await runsIn(pid, inspected.facts))
      return await describe(await runningEtcd(pid, options), inspected, options);
  return await describe(await stoppedEtcd(inspected.facts), inspected, options);
}

/** Uses the engine's program, because Podman has no socket until the agent's unit asks for it. */
async function inspect(
  engine: Engine,
  name: string,
  { signal }: DiscoveryOptions,
): Promise<Inspected | undefined> {
  try {
    const { stdout } = await runCheckedCommand(engine, ['container', 'inspect', '--', name], {
      signal,
      timeoutMs: TIMEOUT_MS,
    });
    return { engine, facts: containerFacts.parse((JSON.parse(stdout) as unknown[])[0]) };
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

async function runsIn(pid: number, facts: ContainerFacts): Promise<boolean> {
  const namespaceOf = (each = 0): Promise<string | undefined> =>
    readlink(`/proc/${each}/ns/mnt`).catch(() => undefined);
  const own = await namespaceOf(pid);
  return own !== undefined && own === (await namespaceOf(pidOfContainer(facts)));
}

async function stoppedEtcd(facts: ContainerFacts): Promise<FoundEtcd> {
  const next = await nextEtcdOf(facts);
  if (next === undefined)
    throw new AgentError(
      'ETCD_NOT_FOUND',
      `no etcd runs in the container ${facts.Name}, and its command does not show the settings of one`,
    );
  const { unmapped, settings, ...etcd } = next;
  const dataDir = unmapped.includes(settings.dataDir ?? '') ? undefined : settings.dataDir;
  const [, uid, gid = '0'] = /^(\d+)(?::(\d+))?$/.exec(facts.Config.User || '0') ?? [];
  return {
    ...etcd,
    pid: undefined,
    unit: undefined,
    program: undefined,
    contained: true,
    found: [],
    unknown: [],
    owner: uid && `${uid}:${gid}`,
    settings: { ...settings, dataDir },
  };
}

async function describe(
  etcd: FoundEtcd,
  { engine, facts }: Inspected,
  options: DiscoveryOptions,
): Promise<FoundEtcd> {
  const { Name: name } = facts;
  const seen = etcd.pid === undefined ? undefined : await readEtcdProcess(etcd.pid);
  const unit = await findUnit(facts, options);
  const listenClientUrls = urlsFromHost(facts, etcd.settings.listenClientUrls);
  const obstacle = findObstacle(facts, { ...etcd.settings, listenClientUrls });
  if (obstacle !== undefined) throw new AgentError('SETUP_UNSUPPORTED', `the container ${name} ${obstacle}`);
  const isRemoved = unit === undefined && facts.HostConfig.AutoRemove;
  return {
    ...etcd,
    unit,
    container: {
      engine,
      name,
      address: addressOfContainer(facts),
      whyNoRestore: isRemoved ? REMOVED_AT_STOP : undefined,
    },
    // The names of the host mean nothing in a container.
    owner: seen === undefined ? etcd.owner : `${seen.uid}:${seen.gid}`,
    settings: { ...etcd.settings, listenClientUrls },
    found: [...etcd.found, `${unit ?? engine} runs the container ${name}`],
    unknown: etcd.unknown.filter((text) => !text.endsWith(UNKNOWN_ENGINE)),
  };
}

function findObstacle(
  facts: ContainerFacts,
  { dataDir, walDir, listenClientUrls }: EtcdSettings,
): string | undefined {
  if (dataDir === undefined || (walDir !== undefined && !isBelowAny(walDir, volumesOf(facts))))
    return "has etcd's data or its configuration file on no volume. Such data ends with the container, and the agent cannot reach it. Save it with `etcdctl snapshot save`, and give the container a volume or a bind mount for it";
  return listenClientUrls.length === 0
    ? 'has no client port that this host can reach. Add 0.0.0.0 to --listen-client-urls'
    : undefined;
}

/** Returns the unit whose main process waits for the container. */
async function findUnit(
  facts: ContainerFacts,
  { systemctl, signal }: DiscoveryOptions,
): Promise<string | undefined> {
  const isClient = ([program = '', ...words]: readonly string[]): boolean =>
    ['docker', 'podman', 'conmon'].includes(basename(program)) &&
    !words.some((word) => ['logs', 'exec', '--exec', 'stats', 'compose'].includes(word)) &&
    words.some((word) => word === facts.Name || word === `--name=${facts.Name}`);
  for (const pid of await listPrograms(isClient)) {
    const { unit, uid } = (await readEtcdProcess(pid)) ?? {};
    if (unit === undefined || unit.ofUser || uid !== 0 || unit.name.startsWith('podman')) continue;
    const { mainPid } = await showUnit(unit.name, systemctl, signal);
    // A command that somebody typed can be in the unit of sshd, but it has a session of its own.
    if (mainPid > 0 && (await sessionOf(mainPid)) === (await sessionOf(pid))) return unit.name;
  }
  return undefined;
}
