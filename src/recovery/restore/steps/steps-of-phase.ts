import { actionOf, isServing } from '../operation/expected-cluster.ts';
import { openStaging, protectedLayout } from '../operation/layout.ts';
import type { WorkingPhase } from '../operation/phases.ts';
import { awaitApiServer } from './control-plane.ts';
import { isUndoing, type HostContext } from './host-context.ts';
import { verifySteps } from './prepare-undo.ts';
import { prepareSteps } from './prepare.ts';
import { returnToFoundState, release, startBeforeRelease } from './release-host.ts';
import { removeStaging } from './remove-staging.ts';
import { abortSteps, rollbackSteps, rollbackStopSteps } from './roll-back.ts';
import type { Step } from './step.ts';
import { confirmSteps, stopSteps } from './stop.ts';
import { commitSteps } from './swap.ts';

/**
 * Returns the steps of a phase on one host, in order. In its own directories below the data of etcd,
 * an agent that runs as root follows no link that etcd's user puts there.
 *
 * @throws {AgentError} `PATH_FORBIDDEN`
 */
export async function openSteps(phase: WorkingPhase, context: HostContext): Promise<Step[]> {
  await openStaging(context.layout);
  return stepsOf(phase, { ...context, layout: protectedLayout(context.layout) });
}

function stepsOf(phase: WorkingPhase, context: HostContext): Step[] {
  switch (phase) {
    case 'preparing':
      return isUndoing(context) ? verifySteps(context) : prepareSteps(context);
    case 'stopping':
      return stopSteps(context);
    case 'confirming':
      return confirmSteps(context);
    case 'committing':
      return commitSteps(context);
    case 'finishing':
      return finishSteps(context);
    case 'aborting':
      return abortSteps(context);
    case 'rollback-stopping':
      return rollbackStopSteps(context);
    case 'rolling-back':
      return rollbackSteps(context);
  }
}

/**
 * Finishes a successful restore or undo: records it in the restore history, releases the hold and
 * removes the staging directories. The set-aside data stays.
 */
function finishSteps(context: HostContext): Step[] {
  const apiServer = isServing(context.host) ? awaitApiServer(context) : [];
  return [...acceptSteps(context), ...removeStaging(context), ...apiServer];
}

function acceptSteps(context: HostContext): Step[] {
  const record = recordGeneration(context);
  switch (actionOf(context.host)) {
    case 'swap':
      return [startBeforeRelease(context), record, release(context)];
    case 'vacate':
      return [record, release(context)];
    case 'keep':
      return [record, ...returnToFoundState(context)];
  }
}

function recordGeneration(context: HostContext): Step {
  let recorded = false;
  return {
    name: 'record-generation',
    isDone: () => Promise.resolve(recorded),
    run: async () => {
      await context.recordGeneration();
      recorded = true;
    },
  };
}
