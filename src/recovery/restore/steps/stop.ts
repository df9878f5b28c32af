import { AgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { runHook } from '../../../base/processes/run-hook.ts';
import { directoriesOf } from '../../../etcd/data-directory/paths.ts';
import { describeUsers, processesUsing, type FileUser } from '../../../host/procfs/open-files.ts';
import { hasProcess } from '../../../host/supervisor/supervisor.ts';
import { hookEnvironment } from '../hooks/hook-environment.ts';
import { isServing } from '../operation/expected-cluster.ts';
import { STEP } from '../operation/step-names.ts';
import { awaitControlPlanes } from './control-plane.ts';
import type { HostContext } from './host-context.ts';
import type { Step } from './step.ts';

/**
 * Places the hold before the stop, so that nothing can start etcd between the stop and the swap.
 */
export function stopSteps(context: HostContext): Step[] {
  return [...preStop(context), hold(context), ...awaitControlPlanes(context), stop(context)];
}

/** Runs the preStop hook while etcd still serves. If the hook fails, the operation is aborted. */
function preStop(context: HostContext): Step[] {
  const { settings, plan, host } = context;
  const hook = settings.hooks?.preStop;
  if (hook === undefined) return [];
  let ran = false;
  return [
    {
      name: STEP.preStop,
      isDone: () => Promise.resolve(ran),
      run: async (signal) => {
        const facts = hookEnvironment({ hook: 'preStop', plan, host, phase: 'stopping' });
        const outcome = await runHook(hook, facts, 'PRE_STOP_FAILED', signal);
        if (!outcome.ok) throw outcome.error;
        ran = true;
      },
    },
  ];
}

/**
 * Checks again, after all hosts have stopped, that etcd is stopped and that the hold is in place.
 */
export function confirmSteps(context: HostContext): Step[] {
  let seen = false;
  return [
    {
      name: 'see-stopped',
      alwaysRecheck: true,
      isDone: () => Promise.resolve(seen),
      run: async (signal) => {
        await requireStopped(context, signal);
        const holder = await context.supervisor.heldBy();
        if (holder !== context.plan.decided.operation) {
          throw new AgentError(
            'RESTORE_STEP_FAILED',
            holder === undefined
              ? 'the hold on etcd is missing'
              : `the hold on etcd belongs to operation ${holder}`,
          );
        }
        await requireStaged(context);
        seen = true;
      },
    },
  ];
}

/** Checks that the new data still exists. This is the last check before the decision to swap. */
async function requireStaged({ layout, host }: HostContext): Promise<void> {
  if (!isServing(host)) return;
  for (const staged of [layout.stagedMember, ...(layout.wal === undefined ? [] : [layout.wal.staged])]) {
    if (await pathExists(staged)) continue;
    throw new AgentError('RESTORE_STEP_FAILED', `${staged} is missing, but it existed when it was verified`);
  }
}

export function hold({ supervisor, plan }: HostContext): Step {
  const { operation } = plan.decided;
  return {
    name: STEP.hold,
    alwaysRecheck: true,
    isDone: async () => (await supervisor.heldBy()) === operation,
    run: (signal) => supervisor.hold(operation, signal),
  };
}

export function stop(context: HostContext): Step {
  return {
    name: STEP.stop,
    alwaysRecheck: true,
    isDone: (signal) => isStopped(context, signal),
    run: async (signal) => {
      await context.waitForPeersToStop?.(signal);
      await context.supervisor.stop(signal);
    },
  };
}

/**
 * Completes an interrupted stop. Otherwise an etcd that is shutting down looks like a running one.
 */
export function finishStop(context: HostContext): Step {
  const { supervisor, plan } = context;
  return {
    name: 'finish-stop',
    // An abort can come while this host waits for the control planes. Its etcd must then keep serving.
    onlyAfterStop: true,
    isDone: async (signal) =>
      (await supervisor.heldBy()) !== plan.decided.operation || (await isStopped(context, signal)),
    run: (signal) => supervisor.stop(signal),
  };
}

/** Also asks the supervisor, because an etcd that has just started has no files open yet. */
async function isStopped(context: HostContext, signal: AbortSignal): Promise<boolean> {
  return (await usersOf(context)).length === 0 && !hasProcess(await context.supervisor.state(signal));
}

/**
 * @throws {AgentError} `ETCD_STILL_RUNNING`, with the processes that write to the data or WAL
 *   directory, or the process of the supervisor. Also the errors of the supervisor.
 */
export async function requireStopped(context: HostContext, signal: AbortSignal): Promise<void> {
  const users = await usersOf(context);
  if (users.length > 0) {
    throw new AgentError('ETCD_STILL_RUNNING', describeUsers(users), {
      details: { pids: users.map((user) => `${user.pid}`) },
    });
  }
  const state = await context.supervisor.state(signal);
  if (!hasProcess(state)) return;
  const pid = state.pid === undefined ? '' : ` as process ${state.pid}`;
  throw new AgentError('ETCD_STILL_RUNNING', `the supervisor reports that etcd is ${state.state}${pid}`, {
    details: { pids: state.pid === undefined ? [] : [`${state.pid}`] },
  });
}

async function usersOf({ host }: HostContext): Promise<FileUser[]> {
  const users = await processesUsing(directoriesOf(host));
  return users.filter(({ writing }) => writing);
}
