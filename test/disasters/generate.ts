import { majorityOf } from '../../src/base/majority.ts';
import { SeededRandom } from '../simulation/seeded-random.ts';
import { choicesOf } from './log/surprises/choices.ts';
import type { LogScenario, Scenario, Step } from './scenario.ts';

type Cluster = Pick<Scenario, 'members' | 'login' | 'hasSmallQuota'>;

/** Returns the scenario of a seed. Pure. Each part has its own random numbers. */
export function scenarioOf(seed: number): Scenario {
  const random = SeededRandom.of(seed, 0);
  const cluster: Cluster = {
    // Five members cost the most, and add the least.
    members: random.pick([1, 1, 1, 3, 3, 3, 3, 3, 3, 5] as const),
    login: random.pick(['none', 'password', 'certificates'] as const),
    hasSmallQuota: random.chance(0.2),
  };
  return {
    seed,
    ...cluster,
    isOld: isOld(seed),
    history: historyOf(cluster, SeededRandom.of(seed, 1)),
    disaster: disasterOf(cluster, SeededRandom.of(seed, 2)),
    operator: {
      intent: random.pick(['repair', 'give-up', 'give-up', 'go-back'] as const),
      savesFirst: random.chance(0.5),
      disarmsAlarms: random.chance(0.5),
      host: random.below(cluster.members),
    },
  };
}

/** Even seeds have authentication. Pure. */
export function logScenarioOf(
  seed: number,
  log: LogScenario['log'],
  {
    seconds = 6,
    points = 4,
  }: { readonly seconds?: number | undefined; readonly points?: number | undefined } = {},
): LogScenario {
  if (log !== 'surprises')
    return {
      seed,
      log,
      choices: [],
      isOld: isOld(seed),
      login: seed % 2 === 0 && log !== 'damage' ? 'password' : 'none',
      seconds,
      points,
    };
  const choices = choicesOf(seed);
  // The lab asks for the raft index without a login.
  const mayHaveLogin = !choices.includes('skipped-writes') && SeededRandom.of(seed, 5).chance(0.4);
  const login = choices.includes('no-permission') || mayHaveLogin ? 'password' : 'none';
  return { seed, log, choices, login, isOld: isOld(seed), seconds, points };
}

/** Half of the seeds, also of those with a login, and of those that `--spread` gives to one release. */
function isOld(seed: number): boolean {
  return (seed + Math.floor(seed / 4)) % 2 === 1;
}

function historyOf(cluster: Cluster, random: SeededRandom): Step[] {
  const episodes = Array.from({ length: 2 + random.below(4) }, () => episodeOf(cluster, random));
  if (cluster.login === 'password' || (cluster.login === 'certificates' && random.chance(0.5))) {
    const saved = random.chance(0.5) ? [snapshot(cluster, random)] : [];
    episodes.splice(random.below(episodes.length + 1), 0, [{ kind: 'enable-auth' }, ...saved]);
  }
  if (cluster.hasSmallQuota) episodes.push(trouble({ kind: 'grow' }, cluster, random));
  const first = random.chance(0.9) ? [snapshot(cluster, random)] : [];
  return [write(random), ...first, ...episodes.flat()];
}

/** Returns a few steps that belong together. */
function episodeOf(cluster: Cluster, random: SeededRandom): Step[] {
  const host = random.below(cluster.members);
  const changes = (): Step[] => [change(random)];
  const saved = (): Step[] => [change(random), snapshot(cluster, random)];
  const restored = (): Step[] => [
    { kind: 'restore', host, from: random.pick(['latest', 'first']) },
    write(random),
  ];
  return random.pick<() => Step[]>([
    ...[changes, changes, changes, changes, changes, saved, saved, saved, restored, restored],
    () => [write(random), { kind: 'compact' }],
    () => trouble({ kind: 'alarm', alarm: random.pick(['NOSPACE', 'CORRUPT']), host }, cluster, random),
    () => [{ kind: 'respell-url', hosts: shuffled(cluster, random).slice(0, 1 + host) }],
    () => [{ kind: 'grow' }, snapshot(cluster, random), { kind: 'tidy' }, { kind: 'lower-quota' }],
  ])();
}

function trouble(cause: Step, cluster: Cluster, random: SeededRandom): Step[] {
  return [
    cause,
    ...(random.chance(0.7) ? [snapshot(cluster, random)] : []),
    ...(random.chance(0.4) ? [{ kind: 'tidy' } as const] : []),
  ];
}

function change(random: SeededRandom): Step {
  return random.pick<Step>([
    write(random),
    { kind: 'delete', count: 1 + random.below(3) },
    { kind: 'lease', isRevoked: random.chance(0.5) },
    { kind: 'add-user' },
    { kind: 'add-role' },
  ]);
}

function write(random: SeededRandom): Step {
  return { kind: 'write', count: 1 + random.below(30) };
}

function snapshot({ members }: Cluster, random: SeededRandom): Step {
  // Mostly the same host, because a host compares only with its own snapshots.
  const host = random.chance(0.7) ? 0 : random.below(members);
  return { kind: 'snapshot', host, skipsUnchanged: random.chance(0.5) };
}

function disasterOf(cluster: Cluster, random: SeededRandom): Step[] {
  const { members, login } = cluster;
  const hosts = shuffled(cluster, random);
  if (login !== 'none' && random.chance(0.25)) {
    const killed: Step[] = random.chance(0.3) ? [{ kind: 'kill', hosts: hosts.slice(0, 1) }] : [];
    return [
      { kind: 'break-login', hosts: random.chance(0.7) ? hosts : hosts.slice(-1) },
      write(random),
      ...killed,
    ];
  }
  const majority = majorityOf(members);
  const victims = hosts.slice(0, random.pick([Math.max(1, majority - 1), majority, majority, members]));
  const lagging = members > 1 && random.chance(0.4) ? hosts.slice(-1) : [];
  const silent = victims.filter((host) => host !== hosts.at(-1) && random.chance(0.3));
  const steps: Step[] = [
    { kind: 'lag', hosts: lagging },
    ...(lagging.length > 0 ? [write(random), change(random)] : []),
    { kind: 'stop-agent', hosts: silent },
    ...faultsOf(
      victims.filter((host) => !lagging.includes(host)),
      cluster,
      random,
    ),
    { kind: 'return', hosts: random.chance(0.6) ? lagging : [] },
  ];
  return steps.filter((step) => !('hosts' in step) || step.hosts.length > 0);
}

/** In this order: etcd starts on an empty directory only if no other member answers. */
const FAULTS = ['cut-off', 'freeze', 'kill', 'wipe', 'wipe-and-start'] as const;

function faultsOf(victims: readonly number[], { members }: Cluster, random: SeededRandom): Step[] {
  const possible = [...FAULTS.slice(members === 1 ? 1 : 0), 'kill', 'wipe'];
  const common = random.pick(possible);
  const chosen = victims.map(() => (random.chance(0.5) ? common : random.pick(possible)));
  return FAULTS.map((kind) => ({ kind, hosts: victims.filter((_, index) => chosen[index] === kind) }));
}

function shuffled({ members }: Cluster, random: SeededRandom): number[] {
  return Array.from({ length: members }, (_, host) => ({ host, place: random.next() }))
    .sort((a, b) => a.place - b.place)
    .map(({ host }) => host);
}
