import type {
  BallotSlot,
  Epoch,
  JournalEntry,
  TakeoverOrder,
  Vote,
} from '../../../src/formats/recovery/journal.ts';
import type { FoundState, RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { HostDown } from '../accidents.ts';
import type { Request } from '../messages.ts';
import type { Rules } from '../rules.ts';
import { SimulatedAgent } from './simulated-agent.ts';
import { SimulatedJournal } from './simulated-journal.ts';
import { SimulatedMachine } from './simulated-machine.ts';
import type { SimulatedSnapshots } from './simulated-snapshots.ts';
import type { OtherHosts } from './simulated-step.ts';

/** A forced outcome, with the epoch of the coordinator that applies it. */
export interface Forced {
  readonly epoch: Epoch;
  readonly order: TakeoverOrder;
}

export interface HostOptions {
  readonly onForced: (forced: Forced) => void;
  readonly name: string;
  readonly plan: RestorePlan;
  readonly graceMs: number;
  readonly rules: Rules;
  readonly found: FoundState;
  readonly separateWal: boolean;
  readonly hasPods: boolean;
  readonly others: OtherHosts;
  readonly snapshots: SimulatedSnapshots;
  /** Returns the snapshots of another host if its agent is reachable from this host. */
  readonly reachSnapshots: (holder: string) => SimulatedSnapshots | undefined;
  readonly say: (words: string) => void;
  /** Returns the time of the simulated world, in milliseconds. */
  readonly worldMs: () => number;
  readonly nextId: () => number;
  readonly post: (request: Request) => void;
}

/** A host with its disk, its etcd and its agent. The disk survives crashes of the agent. */
export class SimulatedHost {
  readonly name: string;
  readonly machine: SimulatedMachine;
  readonly #options: HostOptions;
  agent: SimulatedAgent | undefined;
  /** The agent is stopped with SIGSTOP. It can continue later. */
  isFrozen = false;
  /** The host is lost and never comes back. */
  isDead = false;
  isReimaged = false;
  /** The operator released the host from the operation. Its agent answers only that. */
  isReleased = false;
  /** The operator prevents the start of etcd at the next boot. */
  isEtcdDisabled = false;
  /** The operator keeps the host off, because a rollback excludes it. */
  isTurnedOff = false;
  /** The difference between the clock of this host and the simulated world. */
  clockOffsetMs = 0;
  journal: SimulatedJournal;
  /** All votes and decisions that were ever synced here, even before the host was lost. */
  readonly votes: Readonly<Record<BallotSlot, Vote[]>> = { commit: [], acceptance: [] };
  readonly decided: Readonly<Record<BallotSlot, Set<string>>> = { commit: new Set(), acceptance: new Set() };
  /** Number of votes and decisions. */
  ballots = 0;
  /** Increases with every change that can break an invariant. */
  changes = 0;

  constructor(options: HostOptions) {
    this.#options = options;
    const { name, found, separateWal, snapshots, hasPods } = options;
    this.name = name;
    this.machine = new SimulatedMachine({ host: name, found, separateWal, snapshots, hasPods });
    this.journal = new SimulatedJournal(name);
  }

  /** Whether the host still takes part. The invariants ignore lost and released hosts. */
  get isLeft(): boolean {
    return !this.isDead && !this.isReimaged && !this.isReleased;
  }

  /** The agent, unless it is down or frozen. */
  get running(): SimulatedAgent | undefined {
    return this.isFrozen ? undefined : this.agent;
  }

  /** Whether a request to this host gets an answer. The agent of a released host refuses it. */
  get answers(): boolean {
    return this.isReleased || this.running !== undefined;
  }

  start(): void {
    if (this.agent !== undefined || this.isDead || this.isReleased || this.isTurnedOff) return;
    this.changes += 1;
    if (!this.machine.isOn) {
      this.machine.boot(this.isEtcdDisabled);
      this.isEtcdDisabled = false;
      this.#say('boots');
      return;
    }
    this.#say('its agent starts');
    this.guard(() => {
      const entries = this.journal.open();
      this.#note(entries);
      this.agent = SimulatedAgent.start(this.#surroundings(), entries);
    });
  }

  /** Runs an action of the agent. A simulated crash during the action stops the agent. */
  guard(act: () => void): void {
    try {
      act();
    } catch (error) {
      if (!(error instanceof HostDown) || error.host !== this.name) throw error;
      this.crash(error.power, 1);
    } finally {
      this.changes += 1;
    }
  }

  /** @param part - The part of the unsynced changes that survives a power cut, from 0 to 1. */
  crash(power: boolean, part: number): void {
    this.changes += 1;
    this.agent = undefined;
    this.isFrozen = false;
    this.journal.disarm();
    this.#say(power ? 'its power is cut' : 'its agent is killed');
    if (!power) return;
    this.journal.powerCut(part);
    this.machine.powerCut(part);
  }

  /** Replaces the host with a new one that has the same name and an empty disk. */
  reimage(): void {
    this.crash(true, 0);
    this.isReimaged = true;
    this.journal = new SimulatedJournal(this.name);
    this.machine.reimage();
    this.#say('is reimaged');
  }

  /** Like `lifeboat restore release`. */
  release(): void {
    this.crash(false, 1);
    this.isReleased = true;
    this.#say('is released');
  }

  #say(words: string): void {
    this.#options.say(`${this.name} ${words}`);
  }

  #surroundings() {
    const { name, worldMs, plan } = this.#options;
    const own = plan.decided.hosts.find(({ agent }) => agent === name);
    return {
      ...this.#options,
      host: name,
      journalId: this.isReimaged ? REIMAGED_ID : (own?.journalId ?? REIMAGED_ID),
      machine: this.machine,
      append: (entries: readonly JournalEntry[]) => {
        this.#append(entries);
      },
      discardJournal: () => {
        this.journal.discard();
      },
      say: (words: string) => {
        this.#say(words);
      },
      nowMs: () => worldMs() + this.clockOffsetMs,
    };
  }

  #append(entries: readonly JournalEntry[]): void {
    this.changes += 1;
    this.journal.append(entries);
    this.#note(entries);
  }

  #note(entries: readonly JournalEntry[]): void {
    for (const entry of entries) {
      if (entry.type === 'vote' || entry.type === 'decided') this.ballots += 1;
      if (entry.type === 'vote')
        this.votes[entry.slot].push({ decision: entry.decision, epoch: entry.epoch });
      if (entry.type === 'decided') this.decided[entry.slot].add(entry.decision);
      if (entry.type === 'coordinating' && entry.order !== undefined)
        this.#options.onForced({ epoch: entry.epoch, order: entry.order });
    }
  }

  /** Whether the host ever cast this vote in this epoch. */
  hasVoted(slot: BallotSlot, decision: string, { counter, agent }: Epoch): boolean {
    return this.votes[slot].some(
      (vote) => vote.decision === decision && vote.epoch.counter === counter && vote.epoch.agent === agent,
    );
  }
}

const REIMAGED_ID = '00000000-0000-4000-8000-ffffffffffff';
