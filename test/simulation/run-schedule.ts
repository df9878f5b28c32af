import { messageOf } from '../../src/base/errors/agent-error.ts';
import type { OperationPhase } from '../../src/formats/recovery/journal.ts';
import { samplePlan } from '../support/control-samples.ts';
import { calmDown } from './calm.ts';
import { FAULT_ACTS } from './fault-acts.ts';
import type { SimulatedHost } from './host/simulated-host.ts';
import { chooseFrom, stockShelves } from './host/snapshot-shelves.ts';
import { foundOf, RestoreWorld, type FaultSeen } from './restore-world.ts';
import { REAL_RULES, type Rules } from './rules.ts';
import type { Schedule } from './schedule.ts';
import { SeededRandom } from './seeded-random.ts';

export interface RunResult {
  /** The broken invariant. Starts with its name. */
  readonly breach?: string;
  /** Number of played turns. */
  readonly turnsPlayed: number;
  readonly end: OperationPhase | 'not begun';
  readonly takeovers: number;
  readonly faults: readonly FaultSeen[];
}

/** Random streams besides those of the turns. */
const WORLD_STREAM = -1;
const CALM_STREAM = -2;
const SNAPSHOTS_STREAM = -3;
const PODS_STREAM = -4;

/**
 * Plays one schedule. Equal schedules give equal results.
 *
 * @param say - Receives a description of each event.
 */
export function runSchedule(
  schedule: Schedule,
  rules: Rules = REAL_RULES,
  say?: (words: string) => void,
): RunResult {
  const world = worldOf(schedule, rules, say);
  let turnsPlayed = 0;
  // The simulator throws many errors on purpose. Without stack traces, that is faster.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    world.begin();
    for (const turn of schedule.turns) {
      playTurn(world, schedule, turn);
      turnsPlayed += 1;
      world.requireInvariants();
    }
    calmDown(world, SeededRandom.of(schedule.seed, CALM_STREAM));
    return { turnsPlayed, ...resultOf(world) };
  } catch (error) {
    const { takeovers, faults, phase } = world;
    return { breach: messageOf(error), turnsPlayed, end: phase, takeovers, faults };
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

function resultOf(world: RestoreWorld): Pick<RunResult, 'end' | 'takeovers' | 'faults'> {
  const { takeovers, faults } = world;
  const closed = world.hosts.find(({ isLeft, agent }) => isLeft && agent?.participant !== undefined);
  const end = (closed?.agent?.participant?.state.phase ?? 'not begun') as OperationPhase | 'not begun';
  return { end, takeovers, faults };
}

function worldOf({ seed, hosts }: Schedule, rules: Rules, say?: (words: string) => void): RestoreWorld {
  const random = SeededRandom.of(seed, WORLD_STREAM);
  const [model] = samplePlan().decided.hosts;
  if (model === undefined) throw new Error('a plan without hosts');
  const planned = Array.from({ length: hosts }, (_, index) => ({
    ...model,
    agent: `h${index + 1}`,
    journalId: `00000000-0000-4000-8000-00000000000${index + 1}`,
    peerUrls: [`https://10.0.0.${index + 1}:2380`],
    found: foundOf(random),
  }));
  const walDirs = planned.map(() => random.chance(0.3));
  const ofSnapshots = SeededRandom.of(seed, SNAPSHOTS_STREAM);
  const shelves = stockShelves(
    ofSnapshots,
    planned.map(({ agent }) => agent),
  );
  const chosen = chooseFrom(shelves, ofSnapshots, rules.chooseSnapshot);
  const plan = samplePlan({ decided: { ...chosen, coordinator: 'h1', hosts: planned } });
  return new RestoreWorld({
    plan,
    rules,
    shelves,
    say,
    hasPods: SeededRandom.of(seed, PODS_STREAM).chance(0.4),
    separateWal: (name) => walDirs[planned.findIndex(({ agent }) => agent === name)] === true,
  });
}

function playTurn(
  world: RestoreWorld,
  { seed, faultRate, faults, quietTurns }: Schedule,
  turn: number,
): void {
  const random = SeededRandom.of(seed, turn);
  if (turn >= quietTurns && faults.length > 0 && random.chance(faultRate)) {
    const kind = random.pick(faults);
    const { phase } = world;
    if (FAULT_ACTS[kind](world, random)) {
      world.faults.push({ kind, phase });
      world.say(`~~ ${turn}: ${kind}`);
    }
    return;
  }
  for (let acts = 1 + random.below(5); acts > 0; acts -= 1) random.pick(ORDINARY)(world, random);
}

type Ordinary = (world: RestoreWorld, random: SeededRandom) => void;

const send: Ordinary = (world, random) => {
  const driving = world.hosts.filter((host) => host.running?.coordinator?.isStopped === false);
  if (driving.length === 0) return;
  const host = random.pick(driving);
  host.guard(() => host.running?.coordinator?.send(random.pick(world.hosts).name));
};

const deliver: Ordinary = (world, random) => {
  world.deliver(world.network.take(random));
};

const work: Ordinary = (world, random) => {
  const working = world.hosts.filter((host) => host.running?.participant?.works === true);
  if (working.length > 0) world.work(random.pick(working));
};

const answer: Ordinary = (world, random) => {
  world.task(random.pick(world.hosts));
};

/** Advances the time. Each host has its own clock. */
const tick: Ordinary = (world, random) => {
  world.nowMs += random.below(8000);
  for (const host of world.hosts) world.tick(host);
  const host = random.pick(world.hosts);
  for (const { name } of world.hosts) {
    if (random.chance(0.1)) host.guard(() => host.running?.coordinator?.timeOut(name));
  }
  if (random.chance(0.15)) world.network.heal();
};

const recover: Ordinary = (world, random) => {
  const host: SimulatedHost = random.pick(world.hosts);
  host.isFrozen = false;
  const { pods } = host.machine;
  host.machine.superviseEtcd();
  if (pods !== undefined) host.changes += 1;
  if (random.chance(0.5)) host.machine.startFails = false;
  if (pods?.isKubeletUp === false) pods.isKubeletUp = random.chance(0.3);
  host.start();
};

const look: Ordinary = (world, random) => {
  world.look(random.pick(world.hosts));
};

const ORDINARY: readonly Ordinary[] = [
  ...[send, send, send, send, deliver, deliver, deliver, deliver, deliver, deliver],
  ...[work, work, work, work, work, work, answer, answer, tick, recover, recover, look],
];
