import type { TakeoverOrder } from '../../src/formats/recovery/journal.ts';
import type { OperatorRequest } from '../../src/formats/recovery/messages.ts';
import { isEnded } from '../../src/recovery/restore/operation/phases.ts';
import { CallFailed } from './accidents.ts';
import type { FaultKind } from './fault-kinds.ts';
import type { SimulatedHost } from './host/simulated-host.ts';
import type { RestoreWorld } from './restore-world.ts';
import type { SeededRandom } from './seeded-random.ts';

type OperatorFault = Exclude<Extract<FaultKind, `operator ${string}`>, 'operator releases'>;

/** Commands that an operator can run on any host at any time. */
export const operatorActs: Readonly<
  Record<OperatorFault, (world: RestoreWorld, random: SeededRandom) => boolean>
> = {
  'operator aborts': (world, random) => onAnyHost(world, random, (host) => request(world, host, 'abort', [])),
  'operator accepts': (world, random) =>
    onAnyHost(world, random, (host) => request(world, host, 'accept', unreachableHosts(world, random, host))),
  'operator rolls back': (world, random) =>
    onAnyHost(world, random, (host) => rollBack(world, host, unreachableHosts(world, random, host))),
  'operator takes over': (world, random) => onAnyHost(world, random, (host) => takeOver(world, host)),
  'operator resumes': (world, random) => onAnyHost(world, random, (host) => resume(world, host)),
  'operator forces': (world, random) => {
    const without = world.hosts.filter(({ isLeft }) => !isLeft).map(({ name }) => name);
    if (without.length === 0) return false;
    const outcome = random.pick(['commit', 'abort'] as const);
    return onAnyHost(world, random, (host) => takeOver(world, host, { without, outcome }));
  },
};

type Act = (host: SimulatedHost) => boolean;

function onAnyHost(world: RestoreWorld, random: SeededRandom, act: Act): boolean {
  const hosts = world.hosts.filter(({ running }) => running?.participant !== undefined);
  return hosts.length > 0 && act(random.pick(hosts));
}

/** Returns the unreachable hosts, or none. */
function unreachableHosts(world: RestoreWorld, random: SeededRandom, asker: SimulatedHost): string[] {
  if (random.chance(0.5)) return [];
  return world.hosts
    .filter(({ name }) => world.reach(asker.name, name) === undefined)
    .map(({ name }) => name);
}

/**
 * Like `lifeboat restore abort|accept|rollback` on `host`.
 *
 * @returns Whether the coordinator accepted the request.
 */
export function request(
  world: RestoreWorld,
  host: SimulatedHost,
  kind: OperatorRequest['kind'],
  without: readonly string[],
): boolean {
  const name = host.running?.epoch?.agent;
  if (name === undefined) return false;
  const driving = world.reach(host.name, name);
  return succeeds(world.host(name), () => driving?.request({ kind, without: [...without] }));
}

/** Also turns the excluded hosts off, as the command tells the operator to do. */
export function rollBack(world: RestoreWorld, host: SimulatedHost, without: readonly string[]): boolean {
  if (without.includes(host.name)) return false;
  const asked = world.host(host.running?.epoch?.agent ?? host.name);
  const { agent } = asked;
  const wasOrdered = world.operatorRollsBack;
  world.operatorRollsBack = true;
  const isAccepted = request(world, host, 'rollback', without);
  // If the agent stopped or its write failed, the request may still be in its journal.
  const isUnknown = agent !== undefined && (asked.agent !== agent || isInDoubt(asked));
  if (!isAccepted && !isUnknown) {
    world.operatorRollsBack = wasOrdered;
    return false;
  }
  for (const name of without) turnOff(world.host(name));
  return true;
}

function isInDoubt({ agent, journal }: SimulatedHost): boolean {
  return agent?.coordinator?.waitsForJournal === true || journal.isUnsettled;
}

function turnOff(host: SimulatedHost): void {
  host.isTurnedOff = true;
  host.isEtcdDisabled = true;
  if (host.machine.isOn) host.crash(true, 1);
}

export function takeOver(world: RestoreWorld, host: SimulatedHost, order?: TakeoverOrder): boolean {
  const agent = host.running;
  if (agent === undefined || order?.without.includes(host.name) === true) return false;
  const known = world.hosts.flatMap(({ name }) => world.reach(host.name, name)?.outcome().epoch ?? []);
  const done = succeeds(host, () => {
    agent.takeOver(known, order);
  });
  if (done) world.takeovers += 1;
  return done;
}

/** Like `lifeboat restore resume`. Refused if the operation has a coordinator. */
export function resume(world: RestoreWorld, host: SimulatedHost): boolean {
  const outcomes = world.hosts.map(({ name }) => world.reach(host.name, name)?.outcome());
  const isDriven = outcomes.some((outcome) => outcome?.drives !== undefined && !isEnded(outcome.drives));
  return !isDriven && takeOver(world, host);
}

function succeeds(host: SimulatedHost, act: () => void): boolean {
  let done = false;
  host.guard(() => {
    try {
      act();
      done = true;
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error;
    }
  });
  return done;
}
