import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { isLoopback } from '../../../base/text/loopback.ts';
import { WAL_BYTES } from '../../../etcd/wal/records/segments.ts';
import type { ConfigDraft, DraftTestRestore, OpenKey } from '../../config/draft/config-draft.ts';
import type { FoundEtcd } from '../member/find-etcd.ts';
import { limitsOf } from '../mismatches/next-settings.ts';
import type { ControlPlaneNode } from '../pods/control-plane-node.ts';
import { instanceOf } from '../systemd/unit-instance.ts';
import { chooseEndpoint } from './choose-endpoint.ts';
import { commandFor } from './command-for.ts';
import { draftKeep, type DiskFacts } from './draft-keep.ts';
import { draftTls, type ServerCertificate } from './draft-tls.ts';

/** The input of a draft besides the etcd itself. */
export interface DraftContext {
  /** The current member list from etcd; `undefined` when etcd did not respond. */
  readonly members: readonly { readonly name: string; readonly peerUrls: readonly string[] }[] | undefined;
  /** `hostname -f`. */
  readonly hostName: string;
  /** The server certificate of etcd, if the agent can read it. */
  readonly certificate: ServerCertificate | undefined;
  /** Absent if it is unknown. */
  readonly disk?: DiskFacts | undefined;
  /** Set if etcd is a static pod. */
  readonly node?: ControlPlaneNode | undefined;
  /** Set by the operator. Takes precedence over the discovered name. */
  readonly agentName?: string;
  readonly supervisor?: 'systemd' | 'process' | 'none';
  /** Set only when it is not the `systemctl` on PATH. */
  readonly systemctl?: string;
  /** Certificates for the connections between agents, if the operator has them. */
  readonly meshTls?: MeshTls;
}

interface MeshTls {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

const NO_NODE: Pick<ControlPlaneNode, 'client' | 'include'> = { client: undefined, include: [] };
const MESH_PORT = 7400;
const EVERY_HALF_HOUR = '*/30 * * * *';

/**
 * Creates a first configuration from the discovered etcd. Unknown values become open keys.
 */
export function draftConfig(etcd: FoundEtcd, seen: DraftContext): ConfigDraft {
  const { settings, launch } = etcd;
  const open: OpenKey[] = [];
  const endpoint = chooseEndpoint(settings.listenClientUrls, launch.workingDirectory);
  const name = seen.agentName ?? ownName(etcd, seen, open);
  if (endpoint === undefined) {
    open.push({ key: 'etcd.endpoint', why: 'set a client URL of the local member; none was found.' });
  }
  if (settings.dataDir === undefined) open.push({ key: 'etcd.dataDir', why: askForDataDir(etcd) });
  const { client, include } = seen.node ?? NO_NODE;
  const tls = draftTls(settings, endpoint, { certificate: seen.certificate, client }, open);
  const otherNames = otherMembers(etcd, seen.members).map((member) => member.name);
  return {
    agent: { name, ...pathsFor(etcd.unit) },
    etcd: {
      memberName: settings.name,
      peerUrls: settings.peerUrls,
      dataDir: settings.dataDir,
      ...(settings.walDir === undefined ? {} : { walDir: settings.walDir }),
      endpoint: endpoint?.url,
      ...programKeys(etcd),
      ...(tls === undefined ? {} : { tls }),
    },
    supervisor: seen.supervisor === 'none' ? onlyWatched(etcd) : supervisorFor(etcd, seen, open),
    mesh: meshFor(etcd, seen, open),
    cron: EVERY_HALF_HOUR,
    keep: draftKeep(seen.disk, limitsOf(launch).quotaBytes),
    include,
    testRestore: draftTestRestore(etcd, otherNames, seen.disk),
    open,
  };
}

function programKeys({ program, owner }: FoundEtcd): { binary?: string; owner?: string } {
  return { ...(program === undefined ? {} : { binary: program }), ...(owner === undefined ? {} : { owner }) };
}

function askForDataDir({ contained }: FoundEtcd): string {
  return contained
    ? 'set the path of the data directory on this host. None was found: it must be on a volume of the container.'
    : 'set the data directory of etcd. Its path is relative, and the working directory of etcd is unknown.';
}

/**
 * The agent of etcd@INSTANCE.service runs as lifeboat@INSTANCE.service and has its own directories.
 */
function pathsFor(unit: string | undefined): { stateDir?: string; controlSocket?: string } {
  const instance = instanceOf(unit);
  if (instance === undefined) return {};
  return {
    stateDir: `/var/lib/etcd-lifeboat-${instance}`,
    controlSocket: `/run/etcd-lifeboat-${instance}/control.sock`,
  };
}

/** A member of etcd on another host. */
export interface Member {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * Derives the name of a member's agent. All hosts use this rule, so that their configurations
 * match.
 */
export function agentNameOf({ name, peerUrls }: Member): string | undefined {
  const hosts = peerUrls.map(hostOf);
  const named = hosts.find((host) => host !== '' && isIP(host) === 0 && !isLoopback(host));
  return [named, name].map((word) => word?.toLowerCase()).find((word) => word !== undefined && isName(word));
}

function ownName({ settings }: FoundEtcd, { hostName, node }: DraftContext, open: OpenKey[]): string {
  // kubeadm lists only the members that existed when the node joined, and names each after its node.
  const isAlone = node === undefined && settings.initialCluster.length < 2;
  const own = agentNameOf({ name: isAlone ? '' : settings.name, peerUrls: settings.peerUrls });
  const name = own ?? (isName(hostName.toLowerCase()) ? hostName.toLowerCase() : undefined);
  if (name !== undefined) return name;
  open.push({
    key: 'agent.name',
    why: 'set a name for this agent. It may contain a-z, 0-9, hyphens and dots.',
  });
  return 'host1';
}

function onlyWatched({ unit, staticPod, container }: FoundEtcd): ConfigDraft['supervisor'] {
  return { kind: 'none', unit, manifest: staticPod?.manifest, container };
}

function supervisorFor(
  etcd: FoundEtcd,
  { supervisor, systemctl, node }: DraftContext,
  open: OpenKey[],
): ConfigDraft['supervisor'] {
  if (node !== undefined && supervisor === undefined) return staticPodOf(node, open);
  const command = commandFor(etcd);
  if (supervisor === 'process') {
    if (etcd.pid !== undefined) {
      open.push({
        key: 'supervisor',
        why: `stop process ${etcd.pid} before you start the agent. The agent then starts etcd on the same data.`,
      });
    }
    return { kind: 'process', command };
  }
  const unit = etcd.unit ?? (supervisor === 'systemd' ? 'etcd.service' : undefined);
  const { container } = etcd;
  if (unit !== undefined) return { kind: 'systemd', unit, systemctl, container };
  if (container !== undefined) return { kind: 'container', container };
  open.push({
    key: 'supervisor',
    why: 'no systemd unit runs this etcd. Choose one of these, or `kind: command` (see config.example.yaml).',
  });
  return { kind: 'open', command };
}

function staticPodOf(node: ControlPlaneNode, open: OpenKey[]): ConfigDraft['supervisor'] {
  const { manifest, kubelet, otherEtcdManifests } = node;
  if (otherEtcdManifests.length > 0) {
    const why = `move ${otherEtcdManifests.join(', ')} out of that directory. The kubelet starts etcd from it, too.`;
    open.push({ key: 'supervisor', why });
  }
  if (kubelet.healthUrl === undefined)
    open.push({
      key: 'supervisor',
      why: "set the kubelet's healthzPort. The agent asks it before it stops etcd.",
    });
  const unusual = Object.entries({
    kubeletHealthUrl: [kubelet.healthUrl, 'http://127.0.0.1:10248/healthz'],
    kubeletUnit: [kubelet.unit, 'kubelet.service'],
    kubeletDir: [kubelet.rootDir, '/var/lib/kubelet'],
    podLogDir: [kubelet.podLogDir, '/var/log/pods'],
  }).flatMap(([key, [value, usual]]) =>
    value === undefined || value === usual ? [] : [[key, value] as const],
  );
  return { kind: 'static-pod', manifest, kubelet: Object.fromEntries(unusual) };
}

function meshFor(etcd: FoundEtcd, seen: DraftContext, open: OpenKey[]): ConfigDraft['mesh'] {
  const { members, meshTls, node } = seen;
  const others = otherMembers(etcd, members);
  // Control plane nodes can join at any time, and their etcd can be down or empty now.
  const expectsOthers = node !== undefined && !etcd.settings.peerUrls.every((url) => isLoopback(hostOf(url)));
  if (others.length === 0 && !expectsOthers) return { listen: `127.0.0.1:${MESH_PORT}`, peers: [] };
  if (expectsOthers && members === undefined && meshTls !== undefined)
    open.push({ key: 'mesh.peers', why: 'add the agents of all other control plane nodes.' });
  if (others.some(({ peerUrls }) => peerUrls.every((url) => isLoopback(hostOf(url))))) {
    const names = others.map(({ name }) => name).join(', ');
    open.push({
      key: 'mesh.peers',
      why: `add the agents of ${names}, which run on this host too. Each agent needs its own port, state directory and socket.`,
    });
    return { listen: `127.0.0.1:${MESH_PORT}`, peers: [] };
  }
  const listen = `0.0.0.0:${MESH_PORT}`;
  // Without certificates of the operator, the agents learn their peers when these join.
  if (meshTls === undefined) return { listen, peers: [] };
  return { listen, peers: others.flatMap((member) => peerOf(member, open)), tls: meshTls };
}

/** Returns the members on other hosts: the current ones if etcd answered, else those of `--initial-cluster`. */
export function otherMembers({ settings }: FoundEtcd, members: DraftContext['members']): Member[] {
  return (members ?? membersOf(settings.initialCluster)).filter(
    ({ name, peerUrls }) =>
      name !== settings.name && !peerUrls.some((url) => settings.peerUrls.includes(url)),
  );
}

/** Returns the agent of a member: its host name and the usual port. */
function peerOf(member: Member, open: OpenKey[]): { name: string; url: string }[] {
  const host = member.peerUrls.map(hostOf).find((found) => !isLoopback(found));
  const name = agentNameOf(member);
  if (host === undefined || name === undefined) {
    open.push({ key: 'mesh.peers', why: `add the agent of member ${member.name || '(not started yet)'}.` });
    return [];
  }
  return [{ name, url: `wss://${isIP(host) === 6 ? `[${host}]` : host}:${MESH_PORT}` }];
}

function membersOf(cluster: FoundEtcd['settings']['initialCluster']): Member[] {
  return [...new Set(cluster.map(({ name }) => name))].map((name) => ({
    name,
    peerUrls: cluster.filter((pair) => pair.name === name).map(({ url }) => url),
  }));
}

/** Returns the host without brackets, or an empty string for an invalid URL. */
function hostOf(url: string): string {
  return /^https?:\/\/(\[[^\]]+\]|[^/:]+)/.exec(url)?.[1]?.replace(/^\[(.*)\]$/, '$1') ?? '';
}

function isName(word: string): boolean {
  return (
    word.length <= 63 &&
    word !== 'localhost' &&
    /^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$/.test(word)
  );
}

const WEEK_DAYS = 7;
const NIGHT_HOURS = 4;

/**
 * Schedules a weekly test restore, unless it could only fail on this host.
 *
 * The place of the member among all names selects the day, so each of up to seven hosts has its own. A host that joins later
 * can get the day of another one, so the name also selects the time.
 *
 * @param otherNames - The names of the other members.
 */
function draftTestRestore(
  { settings: { name }, program, contained, staticPod, container }: FoundEtcd,
  otherNames: readonly string[],
  disk: DiskFacts | undefined,
): DraftTestRestore {
  const place = otherNames.filter((other) => other < name).length;
  const spread = createHash('sha256').update(name).digest().readUInt8();
  // Between two snapshots, also after the jitter of ten minutes.
  const minute = spread < 128 ? 10 : 40;
  const cron = `${minute} ${1 + (spread % NIGHT_HOURS)} * * ${place % WEEK_DAYS}`;
  // The agent keeps a copy of the program of a static pod or a container.
  if ((program ?? container) === undefined && (contained || staticPod === undefined))
    return { cron, obstacle: 'no etcd program was found on this host. Set etcd.binary first' };
  // The scratch directory, a snapshot, and the next one.
  if (disk !== undefined && disk.freeBytes < 3 * (disk.databaseBytes ?? 0) + WAL_BYTES)
    return { cron, obstacle: 'the disk has no space for a second database' };
  return { cron };
}
