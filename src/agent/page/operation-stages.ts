import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { ParticipantPhase } from '../../formats/recovery/journal.ts';

type HostView = OperationView['hosts'][number];

/** The state of one stage on one host. */
export type StageState = 'waiting' | 'active' | 'done' | 'failed';

export interface Track {
  readonly stages: readonly string[];
  /** The number of completed stages in each phase. With `.5`, the host works on the next one. */
  readonly completed: Readonly<Partial<Record<ParticipantPhase, number>>>;
}

const FORWARD: Track = {
  stages: ['Prepare', 'Stop', 'Start', 'Check', 'Finish'],
  completed: {
    preparing: 0.5,
    prepared: 1,
    stopping: 1.5,
    stopped: 1.5,
    confirming: 1.5,
    confirmed: 2,
    committing: 2.5,
    started: 3.5,
    finishing: 4.5,
    finished: 5,
  },
};

const ABORT: Track = { stages: ['Clean up'], completed: { aborting: 0.5, aborted: 1 } };

const ROLLBACK: Track = {
  stages: ['Stop', 'Return to the old data'],
  completed: { 'rollback-stopping': 0.5, 'rollback-stopped': 1, 'rolling-back': 1.5, 'rolled-back': 2 },
};

/** Returns the stages that the hosts go through: forward, or back to the state before the operation. */
export function trackOf({ phase, hosts }: Pick<OperationView, 'phase' | 'hosts'>): Track {
  const phases: (string | undefined)[] = [phase, ...hosts.map((host) => host.phase)];
  return (
    [ROLLBACK, ABORT].find(({ completed }) => phases.some((one) => one !== undefined && one in completed)) ??
    FORWARD
  );
}

/** Returns the state of each stage on a host. A host that has not reported yet waits. */
export function stageStates({ completed, stages }: Track, { phase, failure }: HostView): StageState[] {
  const count = (phase === undefined ? undefined : completed[phase]) ?? 0;
  return stages.map((_, index) => {
    if (index + 1 <= count) return 'done';
    if (failure !== undefined && index <= count) return 'failed';
    return index < count ? 'active' : 'waiting';
  });
}
