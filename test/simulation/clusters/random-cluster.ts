import type { SeededRandom } from '../seeded-random.ts';
import {
  majorityOf,
  NO_LOG,
  randomHistory,
  revisionAt,
  shuffle,
  termAt,
  type TrueHistory,
  type TrueLog,
} from './random-history.ts';

/** A cluster with its true history. A restore creates the second one from the first. */
export interface TrueGeneration {
  readonly clusterId: string;
  readonly members: readonly number[];
  readonly history: TrueHistory;
  /** The revision before the first entry. */
  readonly firstRevision: number;
}

/** The data on the disk of a host. */
export interface TrueDisk {
  /** The number of the generation, and the member that wrote the data. */
  readonly generation: number;
  readonly member: number;
  readonly log: TrueLog;
}

/** A host with its true state. Agents see only a part of it. */
export interface TrueHost {
  readonly number: number;
  /** Hosts in different networks cannot reach each other. */
  readonly network: number;
  readonly isUp: boolean;
  /** Missing if the disk was wiped. */
  readonly disk?: TrueDisk;
  /** After the wipe, etcd started once with its first configuration. */
  readonly hasStartedEmpty: boolean;
  /** The member list spells the URL of this host differently than its configuration. */
  readonly isRespelled: boolean;
  readonly etcdRuns: boolean;
  readonly agentRuns: boolean;
  /** What is wrong between the agent and etcd. */
  readonly fault: 'none' | 'password' | 'certificate' | 'endpoint' | 'unit' | 'directory' | 'slow';
  /** The member has other URLs now than the agents know. */
  readonly hasMoved: boolean;
  /** The values on this host are corrupted. */
  readonly isCorrupted: boolean;
}

export interface TrueSnapshot {
  readonly generation: number;
  readonly revision: number;
  readonly host: number;
  /** The clock of the host was wrong. */
  readonly takenAtMs: number;
  /** Present for a copy of a disk with its whole log. `revision` includes its uncommitted entries. */
  readonly log?: TrueLog;
}

export interface TrueCluster {
  readonly hosts: readonly TrueHost[];
  /** The current generation is the last one. */
  readonly generations: readonly TrueGeneration[];
  readonly snapshots: readonly TrueSnapshot[];
  /** Hosts that the operator declared dead. All of them are down. */
  readonly declaredDead: readonly number[];
}

const FAULTS = ['password', 'certificate', 'endpoint', 'unit', 'directory', 'slow'] as const;
const YEAR_MS = 365 * 86_400_000;

export function randomCluster(random: SeededRandom): TrueCluster {
  const numbers = Array.from({ length: 1 + random.below(7) }, (_, index) => index + 1);
  const generations = randomGenerations(numbers, random);
  const networks = random.chance(0.3) ? 2 : 1;
  const trouble = random.next();
  const drawn = numbers.map((number) => randomHost(number, { generations, networks, trouble }, random));
  const declaredDead = drawn.flatMap(({ isUp, number }) => (!isUp && random.chance(0.5) ? [number] : []));
  const hosts = drawn.map((host) =>
    isInQuorum(host, drawn, generations) ? caughtUp(host, generations) : host,
  );
  const copies = hosts.flatMap((host) => (random.chance(0.2) ? copyOf(host, generations) : []));
  const snapshots = [...randomSnapshots(numbers, generations, random), ...copies];
  return { hosts, generations, declaredDead, snapshots };
}

interface Surroundings {
  readonly generations: readonly TrueGeneration[];
  readonly networks: number;
  /** From 0 to 1: how likely faults are in this cluster. */
  readonly trouble: number;
}

function randomHost(
  number: number,
  { generations, networks, trouble }: Surroundings,
  random: SeededRandom,
): TrueHost {
  const isUp = !random.chance(trouble * 0.5);
  const disk = random.chance(trouble * 0.5) ? undefined : randomDisk(number, generations, random);
  return {
    number,
    network: random.below(networks),
    isUp,
    ...(disk === undefined ? {} : { disk }),
    hasStartedEmpty: disk === undefined && random.chance(0.3),
    isRespelled: random.chance(0.2),
    etcdRuns: isUp && disk?.member === number && !random.chance(trouble * 0.6),
    agentRuns: isUp && !random.chance(trouble * 0.4),
    fault: random.chance(0.25) ? random.pick(FAULTS) : 'none',
    hasMoved: random.chance(0.08),
    isCorrupted: random.chance(0.05),
  };
}

function randomDisk(number: number, generations: readonly TrueGeneration[], random: SeededRandom): TrueDisk {
  const others = (generations[0]?.members ?? []).filter((other) => other !== number);
  return others.length > 0 && random.chance(0.05)
    ? copiedDisk(random.pick(others), generations, random)
    : diskOf(number, generations);
}

function randomGenerations(numbers: readonly number[], random: SeededRandom): TrueGeneration[] {
  const first: TrueGeneration = {
    clusterId: '00000000000000aa',
    members: numbers,
    firstRevision: 1,
    history: randomHistory(numbers, random),
  };
  if (!random.chance(0.25)) return [first];
  const { committed } = first.history;
  const members = shuffle(numbers, random).slice(0, 1 + random.below(numbers.length));
  const restored = first.firstRevision + revisionAt(first.history, random.below(committed + 1));
  return [
    first,
    {
      clusterId: '00000000000000bb',
      members,
      firstRevision: restored,
      history: randomHistory(members, random),
    },
  ];
}

/** A host that missed the restore still has its old data. */
function diskOf(number: number, generations: readonly TrueGeneration[]): TrueDisk {
  const newest = generations.findLastIndex(({ members }) => members.includes(number));
  return {
    generation: newest,
    member: number,
    log: generations[newest]?.history.logs.get(number) ?? NO_LOG,
  };
}

/** An old copy of the disk of this member. */
function copiedDisk(member: number, generations: readonly TrueGeneration[], random: SeededRandom): TrueDisk {
  const disk = diskOf(member, generations);
  const history = generations[disk.generation]?.history;
  const index = random.below(disk.log.index + 1);
  const term = history === undefined ? 0 : termAt(history, index);
  return { ...disk, log: { index, term, uncommitted: 0 } };
}

/** Members of a working quorum receive the whole log. */
function caughtUp(host: TrueHost, generations: readonly TrueGeneration[]): TrueHost {
  const { disk } = host;
  const history = disk && generations[disk.generation]?.history;
  if (disk === undefined || history === undefined) return host;
  const term = Math.max(...[...history.logs.values()].map((log) => log.term)) + 1;
  return { ...host, disk: { ...disk, log: { index: history.committed, term, uncommitted: 0 } } };
}

function randomSnapshots(
  numbers: readonly number[],
  generations: readonly TrueGeneration[],
  random: SeededRandom,
): TrueSnapshot[] {
  return Array.from({ length: random.below(4) }, () => {
    const generation = random.below(generations.length);
    const { history, firstRevision } = generations[generation] ?? { firstRevision: 0 };
    const index = random.below((history?.committed ?? 0) + 1);
    return {
      generation,
      revision: firstRevision + (history === undefined ? 0 : revisionAt(history, index)),
      host: random.pick(numbers),
      takenAtMs:
        Date.UTC(2026, 0) + (random.chance(0.2) ? (random.below(20) - 10) * YEAR_MS : index * 60_000),
    };
  });
}

/** A snapshot from the disk of a host, with its whole log. */
function copyOf({ number, disk }: TrueHost, generations: readonly TrueGeneration[]): TrueSnapshot[] {
  const source = disk && generations[disk.generation];
  if (disk === undefined || source === undefined) return [];
  const { generation, log } = disk;
  const revision = source.firstRevision + revisionAt(source.history, log.index) + log.uncommitted;
  return [{ generation, revision, host: number, takenAtMs: Date.UTC(2026, 0), log }];
}

/** The members of a generation after its first `index` entries. */
export function membersAt({ members, history }: TrueGeneration, index: number): number[] {
  const removed = history.removals.filter((removal) => removal.index <= index).map(({ member }) => member);
  return members.filter((number) => !removed.includes(number));
}

/** Whether the current cluster has quorum. */
export function hasQuorum({ hosts, generations }: TrueCluster): boolean {
  const current = generations.length - 1;
  return hosts.some((host) => host.disk?.generation === current && isInQuorum(host, hosts, generations));
}

export function isInQuorum(
  host: TrueHost,
  hosts: readonly TrueHost[],
  generations: readonly TrueGeneration[],
): boolean {
  const generation = host.disk && generations[host.disk.generation];
  if (generation === undefined || !host.etcdRuns) return false;
  const members = membersAt(generation, generation.history.committed);
  const together = hosts.filter(
    ({ number, etcdRuns, network, disk }) =>
      members.includes(number) &&
      etcdRuns &&
      network === host.network &&
      disk?.generation === host.disk?.generation,
  );
  return together.includes(host) && together.length >= majorityOf(members.length);
}

/** The newest revision that a client of the current cluster has seen. */
export function trueRevision({ generations }: TrueCluster): number {
  const current = generations.at(-1);
  if (current === undefined) return 0;
  return current.firstRevision + revisionAt(current.history, current.history.committed);
}
