import type { OperationPhase } from '../../src/formats/recovery/journal.ts';
import type { FoundState, RestorePlan } from '../../src/formats/recovery/plan.ts';
import { compareEpochs } from '../../src/recovery/restore/operation/epochs.ts';
import type { CoordinatorState } from '../../src/recovery/restore/protocol/coordinator-state.ts';
import { Breach, CallFailed } from './accidents.ts';
import type { FaultKind } from './fault-kinds.ts';
import { runTask } from './host/coordinator-tasks.ts';
import type { SimulatedAgent } from './host/simulated-agent.ts';
import { SimulatedHost, type Forced } from './host/simulated-host.ts';
import { SimulatedSnapshots } from './host/simulated-snapshots.ts';
import type { OtherHosts } from './host/simulated-step.ts';
import type { Shelves } from './host/snapshot-shelves.ts';
import type { Message, Request } from './messages.ts';
import { SimulatedNetwork } from './network.ts';
import { breachNow, breachOfPlan } from './restore-invariants.ts';
import type { Rules } from './rules.ts';
import type { SeededRandom } from './seeded-random.ts';

const GRACE_MS = 30_000;
export const GATE_TIMEOUT_MS = 40_000;
const TAKEOVER_AFTER_MS = 60_000;

export interface WorldOptions {
  readonly plan: RestorePlan;
  readonly rules: Rules;
  readonly separateWal: (host: string) => boolean;
  readonly hasPods: boolean;
  readonly shelves: Shelves;
  readonly say?: ((words: string) => void) | undefined;
}

export interface FaultSeen {
  readonly kind: FaultKind;
  readonly phase: OperationPhase | 'not begun';
}

/**
 * The simulated hosts, network, clients and clock of one operation. The schedule decides the order
 * of events.
 */
export class RestoreWorld {
  readonly plan: RestorePlan;
  readonly rules: Rules;
  readonly hosts: readonly SimulatedHost[];
  readonly network = new SimulatedNetwork();
  readonly forced: Forced[] = [];
  readonly faults: FaultSeen[] = [];
  readonly say: (words: string) => void;
  nowMs = 1_000_000;
  /** Whether a failure happened that allows a rollback. */
  hasReasonToRollBack = false;
  operatorRollsBack = false;
  /** Whether there were client writes when the coordinator last checked. */
  clientsHadWritten = false;
  /** Makes the acceptance gate find wrong data. */
  gateFails = false;
  guardFails = false;
  takeovers = 0;
  #changesSeen = -1;
  #ballotsSeen = -1;

  constructor({ plan, rules, separateWal, hasPods, shelves, say }: WorldOptions) {
    this.plan = plan;
    this.rules = rules;
    this.say = say ?? (() => undefined);
    const { network } = this;
    this.hosts = plan.decided.hosts.map(
      ({ agent, found }) =>
        new SimulatedHost({
          name: agent,
          plan,
          rules,
          found,
          hasPods,
          graceMs: GRACE_MS,
          others: otherHostsOf(this, agent),
          separateWal: separateWal(agent),
          say: this.say,
          nextId: network.nextId,
          post: network.post,
          snapshots: shelves.get(agent) ?? new SimulatedSnapshots(),
          reachSnapshots: (holder) =>
            this.reach(agent, holder) === undefined ? undefined : shelves.get(holder),
          worldMs: () => this.nowMs,
          onForced: (forced) => {
            this.forced.push(forced);
          },
        }),
    );
    for (const host of this.hosts) host.start();
  }

  /** The current or last coordinator: the one with the newest epoch. */
  get driving(): CoordinatorState | undefined {
    const states = this.hosts.flatMap(({ agent }) => agent?.driving ?? []);
    return states.sort((a, b) => compareEpochs(b.epoch, a.epoch))[0];
  }

  get phase(): OperationPhase | 'not begun' {
    return this.driving?.phase ?? 'not begun';
  }

  fault(kind: FaultKind): void {
    this.faults.push({ kind, phase: this.phase });
    this.say(`~~ ${kind}`);
  }

  host(name: string): SimulatedHost {
    const host = this.hosts.find((each) => each.name === name);
    if (host === undefined) throw new Error(`no host ${name}`);
    return host;
  }

  /** Returns the agent on a host, or `undefined` if `asker` cannot reach it. */
  reach(asker: string, name: string): SimulatedAgent | undefined {
    return this.network.connects(asker, name) ? this.host(name).running : undefined;
  }

  /**
   * Starts the operation on the coordinator.
   *
   * @throws {Breach} If the plan breaks an invariant.
   */
  begin(): void {
    const breach = breachOfPlan(this);
    if (breach !== undefined) throw new Breach(breach);
    const host = this.host(this.plan.decided.coordinator);
    host.guard(() => {
      try {
        host.agent?.run();
      } catch (error) {
        if (!(error instanceof CallFailed)) throw error;
      }
    });
  }

  deliver(message: Message | undefined): void {
    if (message === undefined) return;
    const host = this.host(message.to);
    if (host.isReleased) {
      const { id, from, to, type } = message;
      const answer = 'OPERATION_RELEASED';
      if (type === 'request') this.network.post({ type: 'answer', id, from: to, to: from, answer });
      return;
    }
    const agent = host.running;
    // The message waits in the socket of a frozen agent. Otherwise it is lost.
    if (agent === undefined) {
      if (host.isFrozen) this.network.post(message);
      return;
    }
    host.guard(() => {
      if (message.type === 'request') this.#answer(agent, message);
      else agent.coordinator?.receive(message);
    });
  }

  #answer(agent: SimulatedAgent, request: Request): void {
    const { id, from, to } = request;
    let answer;
    try {
      answer = agent.answer(request);
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error;
      answer = error.code;
    }
    this.network.post({ type: 'answer', id, from: to, to: from, answer });
  }

  work(host: SimulatedHost): void {
    host.guard(() => host.running?.participant?.act());
  }

  /** Runs the next check that the coordinator of this host requested. */
  task(host: SimulatedHost): void {
    const coordinator = host.running?.coordinator;
    if (coordinator === undefined || coordinator.isStopped || coordinator.tasks.length === 0) return;
    host.guard(() => {
      runTask(this, host, coordinator);
    });
  }

  tick(host: SimulatedHost): void {
    host.guard(() => host.running?.coordinator?.tick());
  }

  /** A participant without a coordinator asks all hosts for the outcome of the operation. */
  look(host: SimulatedHost): void {
    const agent = host.running;
    if (agent === undefined || !agent.isActive || agent.isDriven) return;
    const outcomes = this.hosts.map(({ name }) => this.reach(host.name, name)?.outcome() ?? { known: false });
    host.guard(() => {
      try {
        if (agent.look(outcomes, TAKEOVER_AFTER_MS) !== 'took over') return;
        this.takeovers += 1;
        this.fault('takeover by time');
      } catch (error) {
        if (!(error instanceof CallFailed)) throw error;
      }
    });
  }

  /** @throws {Breach} */
  requireInvariants(): void {
    const changes = this.hosts.reduce((sum, host) => sum + host.changes, 0);
    if (changes === this.#changesSeen) return;
    this.#changesSeen = changes;
    // A host with a failed step is a reason.
    this.hasReasonToRollBack ||= this.hosts.some(
      ({ agent }) => agent?.participant?.state.failure !== undefined,
    );
    const ballots = this.hosts.reduce((sum, host) => sum + host.ballots, 0);
    const breach = breachNow(this, ballots !== this.#ballotsSeen);
    this.#ballotsSeen = ballots;
    if (breach !== undefined) throw new Breach(breach);
  }
}

function otherHostsOf(world: RestoreWorld, asker: string): OtherHosts {
  const names = (isWanted: (host: SimulatedHost) => boolean): string[] =>
    world.hosts.filter(isWanted).map(({ name }) => name);
  return {
    withStoppedControlPlane: () =>
      names(
        ({ name, machine }) =>
          world.reach(asker, name) !== undefined && machine.pods?.isControlPlaneStopped === true,
      ),
    // A host that learns of the end first brings its control plane back while others still stop.
    withApiServer: () =>
      names((host) => host.isLeft && host.machine.pods?.runsControlPlane === true && !hasEnded(host)),
  };
}

function hasEnded({ decided }: SimulatedHost): boolean {
  return decided.commit.has('abort') || decided.acceptance.size > 0;
}

export function foundOf(random: SeededRandom): FoundState {
  return random.pick(['running', 'running', 'running', 'running', 'restarting', 'stopped', 'absent']);
}
