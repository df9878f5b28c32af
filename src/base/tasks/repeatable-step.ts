import { AgentError, asAgentError, messageOf } from '../errors/agent-error.ts';
import type { ErrorCode } from '../errors/error-codes.ts';

/** Reports how many bytes of a step are done. */
export type OnStepBytes = (bytes: number, totalBytes: number) => void;

/** One change to this host. A crash may interrupt any method, so each of them can be repeated. */
export interface RepeatableStep {
  readonly name: string;
  /** Whether the effect of `run` exists. Changes nothing. */
  isDone(signal: AbortSignal): Promise<boolean>;
  run(signal: AbortSignal, onBytes: OnStepBytes): Promise<void>;
  /**
   * Syncs an effect that `isDone` found to disk. A killed run may have ended before its last sync.
   * A power failure would then remove the effect, although the step is recorded as done.
   */
  syncEffect?(signal: AbortSignal): Promise<void>;
}

/** Records the progress of a step on disk. */
export type RecordStep = (
  step: string,
  outcome: 'started' | 'done' | 'failed',
  reason?: string,
) => Promise<void>;

interface Completion {
  readonly record: RecordStep;
  /** The code of errors that have no code of their own. */
  readonly failureCode: ErrorCode;
  readonly onBytes?: OnStepBytes;
}

/**
 * Runs a step unless its effect exists already. Records the start before the run, and the outcome
 * after it has checked the effect.
 *
 * @throws {AgentError} The step's own code or `failureCode`. The message begins with the step's
 *   name.
 */
export async function completeStep(
  step: RepeatableStep,
  { record, failureCode, onBytes = () => undefined }: Completion,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  if (await step.isDone(signal)) {
    await step.syncEffect?.(signal);
    await record(step.name, 'done');
    return;
  }
  await record(step.name, 'started');
  try {
    await step.run(signal, onBytes);
    if (!(await step.isDone(signal))) {
      throw new AgentError(failureCode, 'the step ended without an error, but its effect is missing');
    }
  } catch (cause) {
    await record(step.name, 'failed', messageOf(cause));
    const { code, message, details } = asAgentError(cause, failureCode);
    throw new AgentError(code, `${step.name}: ${message}`, {
      cause,
      details: { ...details, step: step.name },
    });
  }
  await record(step.name, 'done');
}
