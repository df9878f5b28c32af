import type { WorkingPhase } from '../../../src/recovery/restore/operation/phases.ts';
import { STEP } from '../../../src/recovery/restore/operation/step-names.ts';
import { Breach, CallFailed } from '../accidents.ts';
import { prepareSteps } from './prepare-steps.ts';
import {
  requireStopped,
  stepOn,
  syncDirectories,
  type Acts,
  type Signal,
  type SimulatedStep,
  type StepContext,
} from './simulated-step.ts';
import { commitSteps, rollbackSteps } from './swap-steps.ts';

/** Returns the steps of a phase, with the same names, order and checks as in `restore/steps/`. */
export function stepsOf(phase: WorkingPhase, context: StepContext): SimulatedStep[] {
  switch (phase) {
    case 'preparing':
      return prepareSteps(context);
    case 'stopping':
      return [hold(context), ...awaitControlPlanes(context), stop(context)];
    case 'rollback-stopping':
      return [hold(context), stop(context)];
    case 'confirming':
      return [confirmStopped(context)];
    case 'committing': {
      const swap = commitSteps(context);
      return context.startsWholeDataOnly ? [...swap, start(context)] : startEarly(swap, start(context));
    }
    case 'finishing':
      return [start(context), release(context), removeStaging(context)];
    case 'aborting':
      return [finishStop(context), ...releaseSteps(context), removeStaging(context)];
    case 'rolling-back':
      return [...rollbackSteps(context), ...releaseSteps(context), removeStaging(context)];
  }
}

/** A planted fault: starts etcd after the member directory is swapped, but before the WAL is. */
function startEarly(swap: readonly SimulatedStep[], early: SimulatedStep): SimulatedStep[] {
  const member = swap.filter(({ name }) => name.endsWith('-member'));
  return [...member, early, ...swap.filter((step) => !member.includes(step))];
}

function releaseSteps(context: StepContext): SimulatedStep[] {
  switch (context.machine.options.found) {
    case 'running':
      return [start(context), release(context)];
    case 'restarting':
      return [release(context), startAgain(context)];
    case 'stopped':
    case 'absent':
      return [release(context)];
  }
}

function hold(context: StepContext): SimulatedStep {
  const { directories, pods } = context.machine;
  return stepOn(context, {
    name: 'hold',
    askAgain: true,
    isDone: () => context.machine.isHeld,
    *run() {
      directories.put('hold', 'mark');
      try {
        yield;
        directories.sync();
        if (pods === undefined) return;
        yield;
        pods.park('control-plane');
        yield;
      } catch (error) {
        if (pods !== undefined) directories.remove('hold');
        throw error;
      } finally {
        pods?.followHold();
      }
    },
  });
}

/** The number of looks after which the real step would have reached its time limit. */
const MOST_LOOKS = 60;

function awaitControlPlanes(context: StepContext): SimulatedStep[] {
  const { machine, others, place, awaitsControlPlanes } = context;
  if (machine.pods === undefined || !awaitsControlPlanes) return [];
  const running = new Set(place.plan.decided.hosts.map(({ agent }) => agent));
  const step = stepOn(context, {
    name: 'await-control-planes',
    isDone: () => running.size === 0,
    *run(signal) {
      for (let looks = 0; looks < MOST_LOOKS && !signal.aborted; looks += 1) {
        for (const agent of others.withStoppedControlPlane()) running.delete(agent);
        if (running.size === 0) return;
        yield;
      }
      throw new CallFailed(
        'RESTORE_STEP_FAILED',
        `the control plane of ${[...running].join(', ')} did not stop`,
      );
    },
  });
  return [step];
}

function stop(context: StepContext): SimulatedStep {
  const { machine } = context;
  return stepOn(context, {
    name: STEP.stop,
    askAgain: true,
    isDone: () => !machine.seesEtcd(),
    run: (signal) => shutDown(context, signal),
  });
}

function finishStop(context: StepContext): SimulatedStep {
  const { machine } = context;
  return stepOn(context, {
    name: 'finish-stop',
    onlyAfterStop: context.finishesBegunStopOnly,
    isDone: () => !machine.isHeld || !machine.seesEtcd(),
    run: (signal) => shutDown(context, signal),
  });
}

function* shutDown({ machine, others }: StepContext, signal: Signal): Acts {
  const serving = machine.pods === undefined || machine.etcd === undefined ? [] : others.withApiServer();
  if (serving.length > 0)
    throw new Breach(
      `I11: ${machine.options.host} stops etcd while the API server of ${serving.join(', ')} runs`,
    );
  machine.pods?.park('etcd');
  for (let waits = 0; machine.etcd !== undefined; waits += 1) {
    machine.etcd.stopping = true;
    yield;
    if (signal.aborted) throw new CallFailed('CANCELLED', 'stop');
    if (waits > 0) machine.etcd = undefined;
  }
}

function confirmStopped(context: StepContext): SimulatedStep {
  const { machine } = context;
  let seen = false;
  return stepOn(context, {
    name: 'see-stopped',
    askAgain: true,
    isDone: () => seen,
    *run() {
      yield;
      requireStopped(machine);
      if (!machine.isHeld) throw new CallFailed('RESTORE_STEP_FAILED', 'the hold on etcd is gone');
      seen = true;
    },
  });
}

/** Starts etcd while the hold exists. The permission for this start is not stored on the disk. */
function start(context: StepContext): SimulatedStep {
  const { machine, startsWholeDataOnly } = context;
  const { directories } = machine;
  return stepOn(context, {
    name: STEP.start,
    askAgain: true,
    isDone: () => machine.seesEtcd(),
    *run() {
      if (startsWholeDataOnly && !directories.has('member'))
        throw new CallFailed('RESTORE_STEP_FAILED', 'the member directory is incomplete');
      yield;
      if (machine.startFails || machine.pods?.isKubeletUp === false)
        throw new CallFailed('ETCD_START_FAILED', 'etcd did not start');
      machine.pods?.putBack('etcd');
      if (machine.etcd === undefined) machine.startEtcd();
      yield;
    },
  });
}

function startAgain(context: StepContext): SimulatedStep {
  let tried = false;
  return stepOn(context, {
    name: 'start-again',
    isDone: () => tried,
    *run() {
      yield;
      tried = true;
      if (context.machine.directories.has('member')) context.machine.superviseEtcd();
    },
  });
}

function release(context: StepContext): SimulatedStep {
  const { directories, pods } = context.machine;
  return stepOn(context, {
    name: 'release-hold',
    isDone: () => !context.machine.isHeld,
    *run() {
      if (pods !== undefined) {
        pods.putBack('etcd');
        yield;
        if (context.returnsControlPlane) pods.putBack('control-plane');
        yield;
      }
      directories.remove('hold');
      yield;
      directories.sync();
    },
  });
}

const STAGING = [
  'staged-member',
  'staged-wal',
  'staged.json',
  'wal-set-aside.done',
  'wal-installed.done',
  'wal-withdrawn.done',
] as const;

function removeStaging(context: StepContext): SimulatedStep {
  const { directories } = context.machine;
  return stepOn(context, {
    name: 'remove-staging',
    isDone: () => !STAGING.some((place) => directories.has(place)),
    *run() {
      directories.remove(...STAGING);
      yield;
      syncDirectories(context);
    },
  });
}
