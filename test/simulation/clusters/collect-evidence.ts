import type { Generation } from '../../../src/formats/cluster/generation.ts';
import type { LogEnd } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import type { ClusterEvidence, HostEvidence } from '../../../src/health/assessment/members/evidence.ts';
import { sampleManifest } from '../../support/sample-manifest.ts';
import {
  isInQuorum,
  membersAt,
  type TrueCluster,
  type TrueDisk,
  type TrueGeneration,
  type TrueHost,
  type TrueSnapshot,
} from './random-cluster.ts';
import { revisionAt } from './random-history.ts';

/** What the agents report to the first host whose agent runs. */
export function evidenceOf(cluster: TrueCluster): ClusterEvidence {
  const { hosts } = cluster;
  const asking = hosts.find(({ agentRuns }) => agentRuns);
  const reached = hosts.filter((host) => host.agentRuns && host.network === asking?.network);
  const others = hosts.filter((host) => !reached.includes(host));
  return {
    hosts: reached.map((host) => factsOf(host, cluster)),
    silent: others.map((host) => ({ agent: nameOf(host.number), message: 'no route' })),
    openUrls: others
      .filter((host) => host.etcdRuns && !host.hasMoved && host.network === asking?.network)
      .map(({ number }) => urlOf(number)),
    declaredDead: cluster.declaredDead.map(nameOf),
  };
}

function factsOf(host: TrueHost, cluster: TrueCluster): HostEvidence {
  const { number, disk, fault, etcdRuns } = host;
  const isMisread = fault === 'directory';
  const visible = isMisread ? undefined : disk;
  const common = {
    agent: nameOf(number),
    memberName: `m${number}`,
    problems: [],
    peerUrls: [host.isRespelled ? `http://h${number}:2380` : urlOf(number)],
    knownMembers: knownMembers(number, cluster),
    peerMembers: cluster.hosts.map((peer) => ({
      agent: nameOf(peer.number),
      ...identityOf(latestOf(peer.number, cluster), peer.number, cluster),
    })),
    generations: restoresOf(cluster),
    snapshots: cluster.snapshots
      .filter((one) => one.host === number)
      .map((one) => manifestOf(one, host, cluster)),
    ...(visible === undefined ? {} : { ...identityOf(visible.generation, visible.member, cluster) }),
    ...(visible === undefined ? {} : { data: dataOf(visible, cluster) }),
  };
  if (host.hasStartedEmpty) return { ...common, ...blankFacts(number, cluster) };
  if (!etcdRuns) return { ...common, found: visible === undefined ? 'absent' : 'stopped' };
  switch (fault) {
    case 'password':
    case 'certificate':
      return { ...common, found: 'running', etcdProblem: `the ${fault} was refused` };
    case 'endpoint':
      return { ...common, found: 'running', problems: [mismatch(fault)] };
    case 'unit':
      return { ...common, found: 'stopped', problems: [mismatch(fault)] };
    case 'directory':
      return { ...common, found: 'running', problems: [mismatch(fault)] };
    case 'none':
    case 'slow':
      return { ...common, found: 'running', ...runningFacts(host, cluster) };
  }
}

function blankFacts(
  number: number,
  cluster: TrueCluster,
): Pick<HostEvidence, 'found' | 'clusterId' | 'data'> {
  const identity = identityOf(0, number, cluster);
  const members = generationAt(0, cluster).members.map((member) => ({ id: idOf(0, member) }));
  const log = {
    revision: 1,
    revisionAtMost: 1,
    committedRevision: 1,
    lastTerm: 1,
    lastIndex: members.length,
  };
  return { found: 'stopped', ...identity, data: { ...identity, ...log, members } };
}

function runningFacts(host: TrueHost, cluster: TrueCluster): Pick<HostEvidence, 'etcd' | 'etcdProblem'> {
  const { disk, fault } = host;
  if (disk === undefined) return {};
  const isMember = isInQuorum(host, cluster.hosts, cluster.generations);
  const isSlow = isMember && fault === 'slow';
  return {
    etcd: {
      ...identityOf(disk.generation, disk.member, cluster),
      revision: revisionOn(disk, cluster),
      version: '3.6.16',
      members: membersOn(disk, cluster).map((member) => memberOf(disk.generation, member)),
      ...(isSlow ? {} : { hasQuorum: isMember }),
    },
    ...(isSlow ? { etcdProblem: 'a read timed out' } : {}),
  };
}

/** In etcd, the first leader has term 2. */
function dataOf(disk: TrueDisk, cluster: TrueCluster): HostEvidence['data'] {
  const { index, term, uncommitted } = disk.log;
  const revision = revisionOn(disk, cluster) + uncommitted;
  return {
    ...identityOf(disk.generation, disk.member, cluster),
    revision,
    revisionAtMost: revision,
    committedRevision: revisionOn(disk, cluster),
    lastTerm: term + 1,
    lastIndex: index + uncommitted,
    members: membersOn(disk, cluster).map((member) => ({ id: idOf(disk.generation, member) })),
  };
}

/** The members that this member knows. It does not know yet that its newest entry was committed. */
function membersOn({ generation, log }: TrueDisk, cluster: TrueCluster): number[] {
  return membersAt(generationAt(generation, cluster), log.uncommitted > 0 ? log.index : log.index - 1);
}

function knownMembers(number: number, cluster: TrueCluster): HostEvidence['knownMembers'] {
  const generation = latestOf(number, cluster);
  const log = generationAt(generation, cluster).history.logs.get(number);
  const members = membersAt(generationAt(generation, cluster), log?.index ?? 0);
  return members.map((member) => memberOf(generation, member));
}

function memberOf(generation: number, number: number) {
  return { id: idOf(generation, number), name: `m${number}`, peerUrls: [urlOf(number)], clientUrls: [] };
}

function identityOf(generation: number, member: number, cluster: TrueCluster) {
  return { clusterId: generationAt(generation, cluster).clusterId, memberId: idOf(generation, member) };
}

function revisionOn({ generation, log }: TrueDisk, cluster: TrueCluster): number {
  const { firstRevision, history } = generationAt(generation, cluster);
  return firstRevision + revisionAt(history, log.index);
}

function restoresOf({ generations: [first, second] }: TrueCluster): Generation[] {
  if (first === undefined || second === undefined) return [];
  return [
    {
      operation: '20261122T150000Z-a1b2c3',
      snapshotId: 'x',
      finishedAt: '2026-11-22T15:00:00.000Z',
      clusterId: second.clusterId,
      parentClusterId: first.clusterId,
      restoredRevision: second.firstRevision,
      supersededMemberIds: first.members.map((member) => idOf(0, member)),
      members: second.members.map((member) => ({ agent: nameOf(member), ...memberOf(1, member) })),
    },
  ];
}

function manifestOf(snapshot: TrueSnapshot, host: TrueHost, cluster: TrueCluster) {
  const { revision, generation, takenAtMs } = snapshot;
  const { clusterId } = generationAt(generation, cluster);
  const hash = revision * 100 + (host.isCorrupted ? host.number : 0);
  return sampleManifest({
    id: `20261123T143000Z-h${host.number}-r${revision}-0a1b2c`,
    revision,
    clusterId,
    sha256: `${generation}${revision}`.padStart(64, '0'),
    takenAt: new Date(takenAtMs).toISOString(),
    hashKv: { hash, revision, compactRevision: -1 },
    ...logEndOf(snapshot),
  });
}

/** Returns the end of the log in a copy of a disk. */
export function logEndOf({ log, revision }: TrueSnapshot): { logEnd?: LogEnd } {
  if (log === undefined) return {};
  const { term, index, uncommitted } = log;
  return {
    logEnd: { term: term + 1, index: index + uncommitted, committedRevision: revision - uncommitted },
  };
}

/** The newest generation that this host took part in. */
function latestOf(number: number, { generations }: TrueCluster): number {
  return generations.findLastIndex(({ members }) => members.includes(number));
}

function generationAt(number: number, { generations }: TrueCluster): TrueGeneration {
  const generation = generations[number];
  if (generation === undefined) throw new Error(`there is no generation ${number}`);
  return generation;
}

function mismatch(setting: string): HostEvidence['problems'][number] {
  return { code: 'GUARD_SETTINGS', message: `the configured ${setting} is not that of the running etcd` };
}

function nameOf(number: number): string {
  return `h${number}`;
}

function urlOf(number: number): string {
  return `http://10.0.0.${number}:2380`;
}

function idOf(generation: number, number: number): string {
  return `${generation}00000000000000${number}`;
}
