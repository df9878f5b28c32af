import { chooseSnapshot } from '../../src/recovery/restore/plan/choose-snapshot.ts';
import { transitionCoordinator } from '../../src/recovery/restore/protocol/coordinator.ts';
import { transitionParticipant } from '../../src/recovery/restore/protocol/participant.ts';

/**
 * The code under test: the state machines, and the guarantees of their runners. A planted fault
 * changes one of them.
 */
export interface Rules {
  readonly transitionCoordinator: typeof transitionCoordinator;
  readonly transitionParticipant: typeof transitionParticipant;
  /** A participant refuses requests from an older coordinator than the one it follows. */
  readonly refusesOldEpochs: boolean;
  /** Running steps end before the participant records a promise. */
  readonly endsWorkBeforePromise: boolean;
  /** Directories are synced after a rename. */
  readonly syncsDirectories: boolean;
  /** If a step is already done after a crash, its result is synced before it is recorded. */
  readonly sealsFoundSteps: boolean;
  /** etcd starts only after both the member directory and the WAL are swapped. */
  readonly startsWholeDataOnly: boolean;
  /** Steps that are recorded as done do not run again. */
  readonly skipsDoneSteps: boolean;
  /** After a failed write, the coordinator does not assume that the decision is missing. */
  readonly waitsAfterFailedWrite: boolean;
  /** A host takes part only in plans with its own journal ID. */
  readonly checksJournalId: boolean;
  readonly chooseSnapshot: typeof chooseSnapshot;
  /** The SHA-256 of a staged copy is compared with the plan. */
  readonly comparesCopies: boolean;
  /** Downloads are compared with the expected SHA-256. */
  readonly comparesDownloads: boolean;
  // With static pods, the hold cannot hold a running etcd: until the next stop, the kubelet starts it again after a crash
  // or a reboot. An etcd that the agent found stopped under the hold stays stopped. The kubelet can be down.
  // At its start, the agent parks the manifests or puts them back, as the hold file says.
  /** After its hold, a host stops etcd only when all participants have stopped their control planes. */
  readonly awaitsControlPlanes: boolean;
  /** An abort stops etcd only if this host had begun to stop it. */
  readonly finishesBegunStopOnly: boolean;
  /** A release puts the manifests of the control plane back, as it does that of etcd. */
  readonly returnsControlPlane: boolean;
}

export const REAL_RULES: Rules = {
  transitionCoordinator,
  transitionParticipant,
  refusesOldEpochs: true,
  endsWorkBeforePromise: true,
  syncsDirectories: true,
  sealsFoundSteps: true,
  startsWholeDataOnly: true,
  skipsDoneSteps: true,
  waitsAfterFailedWrite: true,
  checksJournalId: true,
  chooseSnapshot,
  comparesCopies: true,
  comparesDownloads: true,
  awaitsControlPlanes: true,
  finishesBegunStopOnly: true,
  returnsControlPlane: true,
};
