import type { Epoch } from '../../src/formats/recovery/journal.ts';
import type { Goal, ParticipantReport } from '../../src/formats/recovery/messages.ts';

/** A request from a coordinator: `restore.advance`, or `restore.promise` if it has no goal. */
export interface Request {
  readonly type: 'request';
  readonly id: number;
  readonly from: string;
  readonly to: string;
  readonly epoch: Epoch;
  readonly goal?: Goal;
  readonly hasPlan: boolean;
}

export interface Answer {
  readonly type: 'answer';
  readonly id: number;
  readonly from: string;
  readonly to: string;
  /** A report, or the error code of the response. */
  readonly answer: ParticipantReport | string;
}

export type Message = Request | Answer;
