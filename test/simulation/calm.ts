import type { RestorePlan } from '../../src/formats/recovery/plan.ts';
import { commandTexts } from '../../src/formats/status/next-command.ts';
import { isClosed, isEnded, isEnding } from '../../src/recovery/restore/operation/phases.ts';
import { nextCommands } from '../../src/recovery/restore/report/next-commands.ts';
import { Breach } from './accidents.ts';
import type { SimulatedAgent } from './host/simulated-agent.ts';
import type { SimulatedHost } from './host/simulated-host.ts';
import { request, resume, rollBack, takeOver } from './operator-acts.ts';
import { breachAtEnd } from './restore-invariants.ts';
import type { RestoreWorld } from './restore-world.ts';
import type { SeededRandom } from './seeded-random.ts';

const ROUND_MS = 2000;
/** The operator acts after this many rounds without a change. */
const ROUNDS_OF_PATIENCE = 35;
const STILL_MS = ROUND_MS * ROUNDS_OF_PATIENCE;
const MOST_COMMANDS = 25;

/**
 * Ends all faults. Then the operator runs the commands that `restore status` suggests. That must
 * end the operation.
 *
 * @throws {Breach} For I2 if the operation does not end.
 */
export function calmDown(world: RestoreWorld, random: SeededRandom): void {
  endAllFaults(world);
  const typed: string[] = [];
  for (;;) {
    if (playUntilQuiet(world)) break;
    const commands = suggestedCommands(world);
    if (commands.length === 0 || typed.length >= MOST_COMMANDS) {
      const reason =
        commands.length === 0
          ? 'the status suggests no command'
          : `the last commands were ${typed.slice(-4).join('; ')}`;
      throw new Breach(`I2: the operation does not end: ${stateOf(world)}; ${reason}`);
    }
    const { host, command } = random.pick(commands);
    typed.push(`${command} on ${host.name}`);
    world.say(`> ${command} on ${host.name}`);
    runCommand(world, host, command);
    world.requireInvariants();
  }
  for (const { machine } of world.hosts) machine.pods?.runKubelet();
  const breach = breachAtEnd(world);
  if (breach !== undefined) throw new Breach(breach);
}

function endAllFaults(world: RestoreWorld): void {
  world.say('-- all faults end');
  world.network.heal();
  world.network.clear();
  world.gateFails = false;
  world.guardFails = false;
  for (const host of world.hosts) {
    host.isFrozen = false;
    host.isTurnedOff = false;
    host.machine.startFails = false;
    host.journal.disarm();
    // Requests in progress are lost when their link closes.
    for (const { name } of world.hosts) host.agent?.coordinator?.timeOut(name);
  }
}

/** @returns Whether the operation ended. */
function playUntilQuiet(world: RestoreWorld): boolean {
  for (let quiet = 0; quiet < ROUNDS_OF_PATIENCE;) {
    const before = stateOf(world);
    round(world);
    if (isOver(world)) return true;
    quiet = stateOf(world) === before ? quiet + 1 : 0;
  }
  return false;
}

function startAndWork(world: RestoreWorld): void {
  for (const host of world.hosts) {
    host.start();
    if (host.machine.pods !== undefined) host.machine.pods.isKubeletUp = true;
    if (host.agent !== undefined) host.machine.superviseEtcd();
    world.work(host);
    world.requireInvariants();
  }
}

function round(world: RestoreWorld): void {
  world.nowMs += ROUND_MS;
  startAndWork(world);
  for (const host of world.hosts) {
    for (const { name } of world.hosts) host.guard(() => host.running?.coordinator?.send(name));
  }
  const late: (() => void)[] = [];
  for (
    let message = world.network.takeOldest();
    message !== undefined;
    message = world.network.takeOldest()
  ) {
    const host = world.host(message.to);
    world.deliver(message);
    // The request to an unreachable host times out.
    if (message.type === 'request' && !host.answers) {
      const { from, to } = message;
      late.push(() => world.host(from).running?.coordinator?.timeOut(to));
    }
    world.requireInvariants();
  }
  for (const note of late) note();
  for (const host of world.hosts) {
    world.task(host);
    world.tick(host);
    world.look(host);
    world.requireInvariants();
  }
}

function isOver({ hosts }: RestoreWorld): boolean {
  return hosts.every((host) => !host.isLeft || (host.agent !== undefined && isDoneOn(host.agent)));
}

function isDoneOn({ participant, driving }: SimulatedAgent): boolean {
  const isOut = participant === undefined || isClosed(participant.state.phase);
  return isOut && (driving === undefined || isEnded(driving.phase));
}

function stateOf({ hosts }: RestoreWorld): string {
  return hosts.map((host) => `${host.name} ${hostStateOf(host)}`).join(', ');
}

function hostStateOf({ isDead, isReimaged, isReleased, agent }: SimulatedHost): string {
  if (isReleased) return 'released';
  if (isDead || isReimaged) return isDead ? 'lost' : 'reimaged';
  if (agent?.participant === undefined) return 'untouched';
  const { phase, failure, votes } = agent.participant.state;
  const { driving } = agent;
  const whole = driving === undefined ? '' : ` drives ${driving.epoch.counter} ${driving.phase}`;
  return `${phase}${failure === undefined ? '' : ' failed'}${whole} ${JSON.stringify(votes)}`;
}

interface Suggestion {
  readonly host: SimulatedHost;
  readonly command: string;
}

/**
 * Returns the commands that `restore status` suggests on the remaining hosts. Without `restore
 * watch`, and without `restore release`, which gives the operation up instead of ending it.
 */
function suggestedCommands({ hosts, plan }: RestoreWorld): Suggestion[] {
  return hosts.flatMap((host) =>
    host.isLeft
      ? commandsOn(host, plan)
          .filter((command) => !/ (watch|plan|release)|^rm /.test(command))
          .map((command) => ({ host, command: command.replace(/ *#.*/, '') }))
      : [],
  );
}

function commandsOn({ agent }: SimulatedHost, plan: RestorePlan): string[] {
  const state = agent?.participant?.state;
  if (agent === undefined || state === undefined) return [];
  const { driving, coordinatorSilentMs } = agent;
  if (driving !== undefined)
    return commandTexts(
      nextCommands({ phase: driving.phase, plan, coordinator: driving, noProgressMs: STILL_MS }),
    );
  if (isClosed(state.phase)) return [];
  const isStuck = state.failure !== undefined && isEnding(state.phase);
  return commandTexts(nextCommands({ phase: isStuck ? 'stuck' : 'verifying', plan, coordinatorSilentMs }));
}

function runCommand(world: RestoreWorld, host: SimulatedHost, command: string): void {
  const [, , verb = '', , ...options] = command.split(' ');
  const [, ...after] = options.slice(options.indexOf('--without'));
  const next = after.findIndex((word) => word.startsWith('--'));
  const named = options.includes('--without') ? after.slice(0, next === -1 ? undefined : next) : [];
  switch (verb) {
    case 'abort':
    case 'accept':
      request(world, host, verb, named);
      return;
    case 'rollback':
      rollBack(
        world,
        host,
        named.filter((name) => !world.host(name).isLeft),
      );
      return;
    case 'resume':
      resume(world, host);
      return;
    case 'takeover': {
      const outcome = options[options.indexOf('--force-outcome') + 1];
      // An operator forces an outcome only if the excluded hosts are really lost.
      const isTrue = named.every((name) => !world.host(name).isLeft);
      if (!options.includes('--force-outcome')) takeOver(world, host);
      else if (isTrue && outcome === 'abort') takeOver(world, host, { without: named, outcome });
      return;
    }
    default:
      throw new Breach(`the status suggests an unknown command: ${command}`);
  }
}
