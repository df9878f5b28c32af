import { ERROR_CODES, type ErrorCode } from '../base/errors/error-codes.ts';
import type { OperationView } from '../formats/recovery/operation-view.ts';

type OperationPhase = OperationView['phase'];

/** 128 + SIGPIPE, the usual exit status when the reader closes the pipe. */
export const READER_GONE_EXIT_STATUS = 141;

/** Returns the exit status of a command that failed with `code`. */
export function exitStatusOfError(code: ErrorCode): number {
  return ERROR_CODES[code].exitStatus;
}

const END_CODES: Partial<Record<OperationPhase, ErrorCode>> = {
  aborted: 'RESTORE_ABORTED',
  'rolled-back': 'RESTORE_ROLLED_BACK',
  stuck: 'RESTORE_STUCK',
  released: 'OPERATION_RELEASED',
};

/** Returns 0 only if the operation ended in the phase that the command requested. */
export function exitStatusOfWanted(phase: OperationPhase, wanted: OperationPhase): number {
  return phase === wanted ? 0 : exitStatusOfPhase(phase) || exitStatusOfError('RESTORE_STEP_FAILED');
}

/** Returns the exit status for the final phase of an operation. 0 only if the cluster is restored. */
export function exitStatusOfPhase(phase: OperationPhase): number {
  if (phase === 'finished' || phase === 'accepted') return 0;
  return exitStatusOfError(END_CODES[phase] ?? 'RESTORE_STEP_FAILED');
}
