import { CallFailed } from '../accidents.ts';
import type { SnapshotPlace } from './prepare-steps.ts';
import type { Rules } from '../rules.ts';
import type { SimulatedMachine } from './simulated-machine.ts';

/** The actions of a host. A crash can happen between any two actions. */
export type Acts = Generator<undefined, void, undefined>;

export interface Signal {
  aborted: boolean;
}

/** Like a step in `restore/steps/step.ts`, but in simulated time. */
export interface SimulatedStep {
  readonly name: string;
  isDone(): boolean;
  run(signal: Signal): Acts;
  /** Syncs a result that `isDone` found, because a crash may have prevented the sync. */
  seal(): void;
  readonly askAgain: boolean;
  readonly onlyAfterStop?: boolean;
}

/** What a step can know about the control planes of the participants. */
export interface OtherHosts {
  /** Asks each agent, like `restore.control-plane`. Returns those that confirm. */
  readonly withStoppedControlPlane: () => string[];
  /** For the invariant: the hosts that still follow the operation, and whose API server runs. */
  readonly withApiServer: () => string[];
}

/** Includes the rules, because planted faults change the steps. */
export interface StepContext extends Rules {
  readonly machine: SimulatedMachine;
  readonly place: SnapshotPlace;
  readonly others: OtherHosts;
}

type StepBody = Omit<SimulatedStep, 'seal' | 'askAgain'> & { readonly askAgain?: boolean };

export function stepOn(context: StepContext, body: StepBody): SimulatedStep {
  return {
    askAgain: false,
    ...body,
    seal: () => {
      if (context.sealsFoundSteps) syncDirectories(context);
    },
  };
}

export function syncDirectories({ machine, syncsDirectories }: StepContext): void {
  if (syncsDirectories) machine.directories.sync();
}

export function requireStopped(machine: SimulatedMachine): void {
  if (machine.seesEtcd()) throw new CallFailed('ETCD_STILL_RUNNING', 'etcd is running');
}

/** Runs a step and records its start and outcome. Like the real `completeStep`. */
export function* completeStep(
  step: SimulatedStep,
  record: (step: string, outcome: 'started' | 'done' | 'failed') => void,
  signal: Signal,
): Acts {
  if (signal.aborted) throw new CallFailed('CANCELLED', step.name);
  if (step.isDone()) {
    step.seal();
    record(step.name, 'done');
    return;
  }
  record(step.name, 'started');
  yield;
  try {
    yield* step.run(signal);
    if (!step.isDone()) throw new CallFailed('RESTORE_STEP_FAILED', `${step.name} had no effect`);
  } catch (error) {
    if (error instanceof CallFailed) record(step.name, 'failed');
    throw error;
  }
  yield;
  record(step.name, 'done');
}
