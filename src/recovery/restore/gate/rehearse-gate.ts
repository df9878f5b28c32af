import { AgentError } from '../../../base/errors/agent-error.ts';
import type { GateFacts } from '../../../formats/recovery/messages.ts';
import { findFailedCheck } from './gate-verdict.ts';
import { probeMember, type ProbedMember } from './probe-gate.ts';

/**
 * Runs the checks of the acceptance gate on the serving etcd of a test restore.
 *
 * @throws {AgentError} `RESTORE_STEP_FAILED` with the check that failed. The snapshot can be sound.
 */
export async function rehearseGate(member: ProbedMember, signal: AbortSignal): Promise<void> {
  const seen: GateFacts = { agent: 'test', process: 'running' };
  await probeMember(member, { disarm: member.alarms.action === 'disarm' }, seen, signal);
  signal.throwIfAborted();
  const failed = findFailedCheck(member.alarms, seen);
  if (failed === undefined) return;
  throw new AgentError(
    'RESTORE_STEP_FAILED',
    `the temporary etcd, with the limits of the members, does not pass the checks of a restored cluster: ${failed}`,
  );
}
