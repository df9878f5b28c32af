import type { OperationEnd, OperationPhase, ParticipantPhase } from '../../../formats/recovery/journal.ts';

/** Working phases of a host, each with the phase that follows when its steps are done. */
export const RESTS_AT = {
  preparing: 'prepared',
  stopping: 'stopped',
  confirming: 'confirmed',
  committing: 'started',
  finishing: 'finished',
  aborting: 'aborted',
  'rollback-stopping': 'rollback-stopped',
  'rolling-back': 'rolled-back',
} as const satisfies Partial<Record<ParticipantPhase, ParticipantPhase>>;

export type WorkingPhase = keyof typeof RESTS_AT;

export function isWorking(phase: ParticipantPhase): phase is WorkingPhase {
  return Object.hasOwn(RESTS_AT, phase);
}

const CLOSED = ['finished', 'aborted', 'rolled-back'] as const satisfies readonly ParticipantPhase[];

/** Whether the host has finished its part of the operation. */
export function isClosed(phase: ParticipantPhase): phase is (typeof CLOSED)[number] {
  return CLOSED.some((closed) => closed === phase);
}

const UNDECIDED: readonly ParticipantPhase[] = [
  'preparing',
  'prepared',
  'stopping',
  'stopped',
  'confirming',
  'confirmed',
];

/** Whether an abort only has to delete the staging directory and start etcd. */
export function isUndecided(phase: ParticipantPhase): boolean {
  return UNDECIDED.includes(phase);
}

const ENDING: readonly ParticipantPhase[] = ['finishing', 'aborting', 'rollback-stopping', 'rolling-back'];

/**
 * Whether the host is carrying out a final outcome. Failed steps are retried, because no other
 * outcome is possible.
 */
export function isEnding(phase: ParticipantPhase): boolean {
  return ENDING.includes(phase);
}

const ENDED: readonly OperationPhase[] = [
  'finished',
  'aborted',
  'rolled-back',
  'stuck',
] satisfies OperationEnd[];

/** Whether the operation has ended or needs the operator. */
export function isEnded(phase: OperationPhase): phase is OperationEnd {
  return ENDED.includes(phase);
}
