import type { Epoch, JournalEntry } from '../../../src/formats/recovery/journal.ts';
import { participantEntries } from '../../../src/recovery/restore/journal/journal-entries.ts';
import type { FoldedJournal } from '../../../src/recovery/restore/journal/replay-journal.ts';
import { compareEpochs } from '../../../src/recovery/restore/operation/epochs.ts';
import type { WorkingPhase } from '../../../src/recovery/restore/operation/phases.ts';
import {
  beginsDowntime,
  STARTED_ON_NEW_DATA,
  stepKey,
  type StepKey,
} from '../../../src/recovery/restore/operation/step-names.ts';
import type {
  ParticipantEvent,
  ParticipantTransition,
  ParticipantState,
} from '../../../src/recovery/restore/protocol/participant.ts';
import { Breach, CallFailed } from '../accidents.ts';
import type { Rules } from '../rules.ts';
import type { SnapshotPlace } from './prepare-steps.ts';
import type { SimulatedMachine } from './simulated-machine.ts';
import {
  completeStep,
  type Acts,
  type OtherHosts,
  type Signal,
  type SimulatedStep,
} from './simulated-step.ts';
import { stepsOf } from './simulated-steps.ts';

/** The dependencies of a simulated participant. */
export interface ParticipantSurroundings {
  readonly host: string;
  readonly rules: Rules;
  readonly machine: SimulatedMachine;
  readonly place: SnapshotPlace;
  readonly others: OtherHosts;
  readonly append: (entries: readonly JournalEntry[]) => void;
  readonly say: (words: string) => void;
  readonly at: () => string;
}

interface Work {
  readonly phase: WorkingPhase;
  /**
   * The epoch of the coordinator that requested the work. `undefined` if a peer reported the
   * outcome.
   */
  readonly epoch: Epoch | undefined;
  readonly signal: Signal;
  readonly acts: Acts;
}

/** Runs the real transition function of a participant, in the same order as `ParticipantRunner`. */
export class SimulatedParticipant {
  readonly #around: ParticipantSurroundings;
  readonly #doneSteps: Set<StepKey>;
  #state: ParticipantState;
  #work: Work | undefined;
  /** The result of the last work, if it could not be written to the journal yet. */
  #unwritten: ParticipantEvent | undefined;
  #version = 1;
  #hasBegunStop: boolean;

  constructor(around: ParticipantSurroundings, state: ParticipantState, folded?: FoldedJournal) {
    this.#around = around;
    this.#state = state;
    this.#doneSteps = new Set(folded?.doneSteps);
    this.#hasBegunStop = folded?.stopAskedAtMs !== undefined;
  }

  get state(): ParticipantState {
    return this.#state;
  }

  get version(): number {
    return this.#version;
  }

  /** Whether etcd has served the restored data. */
  get hasServed(): boolean {
    return this.#doneSteps.has(STARTED_ON_NEW_DATA);
  }

  get works(): boolean {
    return this.#work !== undefined || this.#unwritten !== undefined;
  }

  begin({ effects }: Pick<ParticipantTransition, 'effects'>): void {
    this.#act(effects, this.#state.epoch);
  }

  /** @param orderedBy - The epoch of the coordinator that sent the request. */
  dispatch(event: ParticipantEvent, orderedBy?: Epoch): void {
    const { rules, append, at } = this.#around;
    const transition = rules.transitionParticipant(this.#state, event);
    this.#requireCurrent(transition, orderedBy);
    if (transition.effects[0]?.type === 'interrupt' && rules.endsWorkBeforePromise) this.#interrupt();
    const entries = participantEntries(transition.effects, transition.state.epoch, at());
    if (entries.length > 0) append(entries);
    this.#note(transition);
    this.#state = transition.state;
    if (transition.effects.length > 0) this.#version += 1;
    if (event.type !== 'promise' && transition.effects.some(({ type }) => type === 'interrupt'))
      this.#interrupt();
    this.#act(transition.effects, orderedBy);
  }

  /** Continues the current work by one action. */
  act(): void {
    const ended = this.#unwritten;
    if (ended !== undefined) this.#settle(ended);
    this.#go((acts) => acts.next());
  }

  /** Makes the current action fail. */
  fail(): void {
    const failure = new CallFailed('RESTORE_STEP_FAILED', 'the step failed');
    this.#go((acts) => acts.throw(failure));
  }

  #go(next: (acts: Acts) => IteratorResult<undefined, void>): void {
    const work = this.#work;
    if (work === undefined) return;
    this.#requireOwner(work);
    try {
      if (next(work.acts).done !== true) return;
      this.#work = undefined;
      this.#settle({ type: 'work-done', phase: work.phase });
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error;
      this.#work = undefined;
      const { code, message } = error;
      this.#around.say(`${work.phase} failed: ${message}`);
      this.#settle({ type: 'work-failed', phase: work.phase, failure: { code, message } });
    }
  }

  /** Records the result of the work. If the journal write fails, records it again later. */
  #settle(ended: ParticipantEvent): void {
    this.#unwritten = undefined;
    try {
      this.dispatch(ended);
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error;
      this.#unwritten = ended;
    }
  }

  /** Stops the current work. An action that has started is completed first. */
  #interrupt(): void {
    this.#unwritten = undefined;
    const work = this.#work;
    if (work === undefined) return;
    this.#work = undefined;
    work.signal.aborted = true;
    try {
      while (work.acts.next().done !== true);
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error;
    }
  }

  #act(effects: ParticipantTransition['effects'], epoch: Epoch | undefined): void {
    for (const effect of effects) {
      if (effect.type !== 'work') continue;
      const signal = { aborted: false };
      this.#work = { phase: effect.phase, epoch, signal, acts: this.#run(effect.phase, signal) };
    }
  }

  *#run(phase: WorkingPhase, signal: Signal): Acts {
    const { machine, place, others, rules } = this.#around;
    for (const step of stepsOf(phase, { machine, place, others, ...rules })) {
      if (step.onlyAfterStop === true && !this.#hasBegunStop) continue;
      if (!step.askAgain && this.#doneSteps.has(stepKey(phase, step.name))) {
        if (rules.skipsDoneSteps) continue;
        yield* this.#repeat(step, signal);
        continue;
      }
      yield* completeStep(step, this.#recordStep(phase), signal);
    }
  }

  /** A planted fault: runs the step again without checking whether it is done. */
  *#repeat(step: SimulatedStep, signal: Signal): Acts {
    yield* step.run(signal);
  }

  #recordStep(phase: WorkingPhase) {
    return (step: string, outcome: 'started' | 'done' | 'failed'): void => {
      const { append, at, say } = this.#around;
      this.#hasBegunStop ||= beginsDowntime(step, outcome);
      if (outcome === 'done') this.#doneSteps.add(stepKey(phase, step));
      append([{ type: 'step', at: at(), step, outcome }]);
      say(`step ${phase}/${step} ${outcome}`);
    };
  }

  #note({ effects, state }: ParticipantTransition): void {
    for (const effect of effects) {
      if (effect.type === 'record-vote')
        this.#around.say(`votes ${effect.decision} for ${state.epoch.counter}/${state.epoch.agent}`);
      else if (effect.type === 'record-decided') this.#around.say(`holds ${effect.decision} for decided`);
      else if (effect.type === 'record-phase') this.#around.say(`is ${effect.phase}`);
      else if (effect.type === 'record-promised')
        this.#around.say(`follows ${effect.epoch.counter}/${effect.epoch.agent}`);
      else if (effect.type === 'record-failure') this.#around.say(`failed: ${effect.failure.message}`);
    }
  }

  #requireCurrent({ effects }: ParticipantTransition, orderedBy: Epoch | undefined): void {
    if (orderedBy === undefined || effects.length === 0) return;
    const { epoch } = this.#state;
    if (compareEpochs(orderedBy, epoch) < 0)
      throw new Breach(
        `I6: ${this.#around.host} obeys ${orderedBy.counter}/${orderedBy.agent} but follows ${epoch.counter}/${epoch.agent}`,
      );
  }

  #requireOwner({ epoch, phase }: Work): void {
    const followed = this.#state.epoch;
    if (epoch !== undefined && compareEpochs(epoch, followed) < 0)
      throw new Breach(
        `I6: ${this.#around.host} is still ${phase} for ${epoch.counter}/${epoch.agent} but follows ${followed.counter}/${followed.agent}`,
      );
  }
}
