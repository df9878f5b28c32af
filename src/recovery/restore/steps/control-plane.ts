import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import type { ControlPlane } from '../../../host/supervisor/supervisor.ts';
import { STEP } from '../operation/step-names.ts';
import type { HostContext } from './host-context.ts';
import type { Step } from './step.ts';

// The steps for a supervisor that also controls Kubernetes. Its hold stops the control plane of this
// host, and the release starts it again. Other supervisors get none of these steps.

/** Longer than a host needs to end its control plane. The coordinator aborts earlier if one fails or is silent. */
const STOP_TIMEOUT_MS = 120_000;
/** For the health checks of a load balancer, or the election of kube-vip. */
const ENDPOINT_TIMEOUT_MS = 60_000;
const POLL_MS = 100;

/**
 * Waits until no participant has a control plane. An API server that loses its etcd serves old data
 * from its cache, and blocks the kubelet that must start the new etcd.
 */
export function awaitControlPlanes(context: HostContext): Step[] {
  const { supervisor, plan, clock } = context;
  if (supervisor.controlPlane === undefined) return [];
  let running = plan.decided.hosts.map(({ agent }) => agent);
  const look = async (agent: string, signal: AbortSignal): Promise<void> => {
    if (await context.isControlPlaneStopped(agent, signal))
      running = running.filter((other) => other !== agent);
  };
  return [
    {
      name: 'await-control-planes',
      isDone: () => Promise.resolve(running.length === 0),
      run: async (signal) => {
        const deadlineMs = clock.now() + STOP_TIMEOUT_MS;
        for (;;) {
          await Promise.all(running.map((agent) => look(agent, signal)));
          if (running.length === 0) return;
          if (clock.now() >= deadlineMs)
            throw new AgentError(
              'RESTORE_STEP_FAILED',
              `the control plane of ${running.join(', ')} did not stop, or its agent does not respond`,
            );
          await clock.sleep(POLL_MS, signal);
        }
      },
    },
  ];
}

/**
 * Brings the control plane back on accepted data, and waits for the API server. The data stays
 * accepted if that fails: the operation ends with the reason, and the operator can undo it.
 */
export function awaitApiServer({ supervisor, settings, clock }: HostContext): Step[] {
  const { controlPlane } = supervisor;
  if (controlPlane === undefined) return [];
  const awaiting = (name: string, timeoutMs: number, look: ControlPlane['findNotReady']): Step => {
    let isReady = false;
    const run = async (signal: AbortSignal): Promise<void> => {
      const deadlineMs = clock.now() + timeoutMs;
      for (;;) {
        const why = await look(signal).catch((error: unknown) => asAgentError(error).message);
        signal.throwIfAborted();
        if (why === undefined) break;
        if (clock.now() >= deadlineMs) throw new AgentError('RESTORE_STEP_FAILED', why);
        await clock.sleep(POLL_MS, signal);
      }
      isReady = true;
    };
    return { name, mayFail: () => true, isDone: () => Promise.resolve(isReady), run };
  };
  let ownProblem: string | undefined;
  return [
    {
      // Otherwise a fence for the replaced data is lifted only after the operation, which waits here.
      name: 'lift-fence',
      isDone: async () => (await supervisor.fencedBy()) === undefined,
      run: (signal) => supervisor.liftFence(signal),
    },
    awaiting(
      STEP.awaitApiServer,
      settings.gateTimeoutMs,
      async (signal) => (ownProblem = await controlPlane.findNotReady(signal)),
    ),
    awaiting(STEP.awaitEndpoint, Math.min(ENDPOINT_TIMEOUT_MS, settings.gateTimeoutMs), async (signal) =>
      ownProblem === undefined ? await controlPlane.findDeadEndpoint(signal) : undefined,
    ),
  ];
}
