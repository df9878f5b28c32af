import { asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { isUnanswered, withinTime } from '../../base/time/within-time.ts';
import type { HostReport } from '../../formats/status/doctor-report.ts';
import { agentSteps } from './agent-checks.ts';
import { CHECK_IDS, checkOfError, fail, skipped, unanswered, type Check } from './checks/check.ts';
import { collectEtcdFacts } from './collect-etcd-facts.ts';
import { ownUser, type CheckGroup, type DoctorContext } from './context.ts';
import { earlySteps } from './early-checks.ts';
import { etcdSteps } from './etcd-checks.ts';
import { peerSteps } from './peer-checks.ts';
import { podSteps } from './pod-checks.ts';
import { problemSteps } from './problem-checks.ts';

/** Longer than every timeout inside a step. A step that reaches it is reported as unknown. */
const STEP_TIMEOUT_MS = 25_000;

/**
 * Checks everything that a snapshot or a restore needs on this host. Writes only test files. A check that cannot run is
 * reported as failed; only an aborted `signal` throws.
 */
export async function examineHost(context: DoctorContext, signal: AbortSignal): Promise<HostReport> {
  const { config, clock, release, agent } = context;
  const etcd = await collectEtcdFacts(context, signal);
  const steps = [
    ...agentSteps(context),
    ...etcdSteps(context, etcd),
    ...podSteps(context),
    ...problemSteps(context, etcd),
    ...earlySteps({ ...context, ...agent }),
    ...peerSteps(context),
  ];
  const checks = await Promise.all(steps.map((step) => runStep(step, context, signal)));
  signal.throwIfAborted();
  return {
    agent: config.agent.name,
    release,
    by: agent === undefined ? 'command' : 'agent',
    user: ownUser(),
    checkedAt: new Date(clock.now()).toISOString(),
    checks: inOrder(checks.flat()),
  };
}

/** The only check of a peer that did not send its report. */
export function checkOfSilentAgent(error: unknown): Check {
  return checkOfError('agent.running', asAgentError(error));
}

async function runStep(
  step: CheckGroup,
  { clock }: DoctorContext,
  signal: AbortSignal,
): Promise<readonly Check[]> {
  try {
    return await withinTime(step.run(signal), {
      clock,
      timeoutMs: step.timeoutMs ?? STEP_TIMEOUT_MS,
      what: 'the check',
    });
  } catch (thrown) {
    const error = asAgentError(thrown);
    if (isUnanswered(error)) return step.ids.map((id) => unanswered(id, error.message));
    const hint = error.code === 'INTERNAL' ? 'Fix this first. It would also prevent a restore.' : error.hint;
    return step.ids.map((id) => fail(id, `the check failed: ${messageOf(error)}`, hint));
  }
}

function inOrder(checks: readonly Check[]): Check[] {
  return CHECK_IDS.flatMap((id) => {
    const found = checks.filter((check) => check.id === id);
    return found.length === 0 ? [skipped(id, 'not checked')] : found;
  });
}
