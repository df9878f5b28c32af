import type { Failure } from '../../../formats/fields/identifiers.ts';
import type {
  BallotDecision,
  BallotSlot,
  Epoch,
  OperationPhase,
  ParticipantPhase,
  TakeoverOrder,
} from '../../../formats/recovery/journal.ts';
import type { Goal, OperatorRequest, ParticipantReport } from '../../../formats/recovery/messages.ts';
import type { PlanHost, UndoDecision, UndoHost } from '../../../formats/recovery/plan.ts';
import { compareEpochs } from '../operation/epochs.ts';
import { isServing, quorumOf } from '../operation/expected-cluster.ts';
import { isEnded } from '../operation/phases.ts';

/** Points at which the coordinator checks the guards again. */
export type GuardStage = 'before-stop' | 'before-decision';

/** The state of the whole operation. `reports` come from the hosts; the journal has the rest. */
export interface CoordinatorState {
  readonly phase: OperationPhase;
  readonly epoch: Epoch;
  readonly hosts: readonly string[];
  /** Hosts that vote: all, except those declared dead in a forced takeover. */
  readonly voters: readonly string[];
  /** Hosts whose etcd is a member of the resulting cluster, and the quorum of that cluster. */
  readonly serving: readonly string[];
  readonly quorum: number;
  /**
   * From the plan, by agent. A reimaged host has a different ID, and the coordinator rejects its
   * reports.
   */
  readonly journalIds: Readonly<Record<string, string>>;
  readonly graceMs: number;
  readonly reports: Readonly<Record<string, ParticipantReport>>;
  /** Unreachable hosts, with the time of the first failed call. */
  readonly silentSinceMs: Readonly<Record<string, number>>;
  /** Hosts that refused to take part. They have no state of this operation. */
  readonly refused: Readonly<Record<string, Failure>>;
  /** Hosts that their operator released from the operation. They never report again. */
  readonly released: readonly string[];
  /** Hosts that the operator excluded. The coordinator does not wait for them. */
  readonly without: readonly string[];
  /** The outcome that the operator forced because no majority was left. */
  readonly forced?: TakeoverOrder;
  readonly ballot?: {
    readonly slot: BallotSlot;
    readonly decision: BallotDecision;
    readonly decided: boolean;
  };
  readonly guardPassed: boolean;
  /** Why the operation does not end in `finished`. */
  readonly failure?: Failure;
  /** A rollback is due. The coordinator first checks whether clients wrote to the new cluster. */
  readonly rollbackPending: boolean;
  /**
   * The operator ran `accept`: if the gate fails, the operation becomes `stuck` instead of rolling
   * back.
   */
  readonly operatorAccepts: boolean;
  /** The newer coordinator that a host follows. This coordinator then stops acting. */
  readonly deposedBy?: string;
}

export type CoordinatorEvent =
  | { readonly type: 'report'; readonly report: ParticipantReport }
  | { readonly type: 'silent'; readonly agent: string; readonly atMs: number }
  | { readonly type: 'refused' | 'released'; readonly agent: string; readonly failure: Failure }
  | { readonly type: 'tick'; readonly atMs: number }
  | { readonly type: 'guard-passed'; readonly stage: GuardStage }
  | { readonly type: 'guard-failed'; readonly failure: Failure }
  | { readonly type: 'gate-passed' }
  | { readonly type: 'gate-failed'; readonly failure: Failure }
  | { readonly type: 'writes-checked'; readonly clientsWrote: boolean }
  | {
      readonly type: 'requested';
      readonly kind: OperatorRequest['kind'];
      readonly by: string;
      readonly without: readonly string[];
    }
  /** A host follows a newer coordinator. */
  | { readonly type: 'deposed'; readonly by: string }
  | { readonly type: 'resumed' };

/** Each record is synced before the effects after it, and before any host gets a new goal. */
export type CoordinatorEffect =
  | {
      readonly type: 'record-phase';
      readonly phase: OperationPhase;
      readonly failure?: Failure;
      readonly without?: readonly string[];
      readonly operatorAccepts?: boolean;
    }
  | { readonly type: 'record-proposed'; readonly slot: BallotSlot; readonly decision: BallotDecision }
  | { readonly type: 'record-decided'; readonly slot: BallotSlot; readonly decision: BallotDecision }
  | { readonly type: 'check-guards'; readonly stage: GuardStage }
  | { readonly type: 'run-gate' }
  | { readonly type: 'check-writes' };

export interface CoordinatorTransition {
  readonly state: CoordinatorState;
  readonly effects: readonly CoordinatorEffect[];
}

/** The part of a plan that the coordinator needs. */
export interface Coordinated {
  readonly hosts: readonly (Pick<PlanHost, 'agent' | 'journalId'> & {
    readonly action?: UndoHost['action'];
  })[];
  readonly returnsTo?: UndoDecision['returnsTo'];
}

/** The initial state, after the operator confirmed the plan. */
export function openCoordinator(decided: Coordinated, epoch: Epoch, graceMs: number): CoordinatorState {
  const { hosts } = decided;
  return {
    phase: 'preparing',
    epoch,
    hosts: hosts.map(({ agent }) => agent),
    voters: hosts.map(({ agent }) => agent),
    serving: hosts.filter(isServing).map(({ agent }) => agent),
    quorum: quorumOf(decided),
    journalIds: Object.fromEntries(hosts.map(({ agent, journalId }) => [agent, journalId])),
    graceMs,
    reports: {},
    silentSinceMs: {},
    refused: {},
    released: [],
    without: [],
    guardPassed: false,
    rollbackPending: false,
    operatorAccepts: false,
  };
}

/** The initial state of a takeover. A majority must first follow the new epoch. */
export function openTakeover(
  decided: Coordinated,
  epoch: Epoch,
  graceMs: number,
  order?: TakeoverOrder,
): CoordinatorState {
  const opened: CoordinatorState = { ...openCoordinator(decided, epoch, graceMs), phase: 'taking-over' };
  if (order === undefined) return opened;
  const { without } = order;
  const voters = opened.hosts.filter((agent) => !without.includes(agent));
  return { ...opened, without, voters, forced: order };
}

/**
 * Whether the host follows this coordinator. Until then, the coordinator asks the host only to do
 * so.
 */
export function follows({ reports, epoch }: CoordinatorState, agent: string): boolean {
  const report = reports[agent];
  return report !== undefined && compareEpochs(report.epoch, epoch) === 0;
}

/** Returns the goal that the host must reach now; `undefined` when the operation has ended. */
export function goalFor(state: CoordinatorState, agent: string): Goal | undefined {
  const { phase, ballot } = state;
  switch (phase) {
    case 'taking-over':
      return 'wait';
    case 'preparing':
    case 'prepared':
      return 'prepare';
    case 'stopping':
      return 'stop';
    case 'stopped':
      return ballot === undefined ? 'confirm' : confirmedFirst(state, agent, 'vote-commit');
    case 'committing':
    case 'verifying':
      return towardsAcceptance(state, agent);
    case 'accepted':
      return 'finish';
    case 'aborting':
      return ballot?.decided === true ? 'abort' : 'vote-abort';
    case 'rolling-back':
      return towardsRollback(state);
    case 'finished':
    case 'aborted':
    case 'rolled-back':
    case 'stuck':
      return undefined;
  }
}

function towardsAcceptance(state: CoordinatorState, agent: string): Goal {
  const isVotedOn = state.ballot?.slot === 'acceptance' && state.reports[agent]?.phase === 'started';
  return isVotedOn ? 'vote-accepted' : confirmedFirst(state, agent, 'commit');
}

/** Stops the new etcd on all hosts before any host starts its old one. */
function towardsRollback(state: CoordinatorState): Goal {
  if (state.ballot?.decided !== true) return 'vote-rollback';
  return all(state, ['rollback-stopped', 'rolling-back', 'rolled-back']) ? 'rollback' : 'rollback-stop';
}

/** A host that restarted, or follows a new coordinator, checks again that its etcd is stopped. */
function confirmedFirst({ reports }: CoordinatorState, agent: string, goal: Goal): Goal {
  return reports[agent]?.phase === 'stopped' ? 'confirm' : goal;
}

/** Returns the hosts that the coordinator waits for. */
export function expectedHosts({ hosts, without }: CoordinatorState): readonly string[] {
  return hosts.filter((agent) => !without.includes(agent));
}

/** Whether every expected host is in one of these phases. */
export function all(state: CoordinatorState, phases: readonly ParticipantPhase[]): boolean {
  return expectedHosts(state).every((agent) => {
    const report = state.reports[agent];
    return report !== undefined && phases.includes(report.phase);
  });
}

/** Returns the hosts that reported a start of etcd on the restored data. */
export function servedHosts({ hosts, reports }: CoordinatorState): ReadonlySet<string> {
  return new Set(hosts.filter((agent) => reports[agent]?.served === true));
}

/** Whether this coordinator has nothing more to do. */
export function hasRetired({ phase, deposedBy }: CoordinatorState): boolean {
  return deposedBy !== undefined || isEnded(phase);
}
