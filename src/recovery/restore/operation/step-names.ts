import type { JournalEntry, ParticipantPhase } from '../../../formats/recovery/journal.ts';

/**
 * Names of the steps whose journal entries have a meaning outside the step itself. Journals on disk
 * contain these names: do not change them.
 */
export const STEP = {
  /** Runs the `preStop` hook. Its entries are the hook's record. */
  preStop: 'pre-stop',
  /** Places the hold. See `foldApiServer`, also for `awaitApiServer`. */
  hold: 'hold',
  awaitApiServer: 'await-api-server',
  awaitEndpoint: 'await-endpoint',
  /** Stops etcd. See `beginsDowntime`. */
  stop: 'stop',
  /** Starts etcd. See `STARTED_ON_NEW_DATA`. */
  start: 'start',
} as const;

type StepOutcome = Extract<JournalEntry, { type: 'step' }>['outcome'];

/** Whether this entry begins the reported downtime. Only the first such entry counts. */
export function beginsDowntime(step: string, outcome: StepOutcome): boolean {
  return step === STEP.stop && outcome === 'started';
}

/** Identifies a completed step in the journal of one operation, for example `preparing/stage`. */
export type StepKey = `${ParticipantPhase}/${string}`;

export function stepKey(phase: ParticipantPhase, step: string): StepKey {
  return `${phase}/${step}`;
}

/** Present once etcd ran on the restored data. From then on, clients may have written to it. */
export const STARTED_ON_NEW_DATA: StepKey = stepKey('committing', STEP.start);
