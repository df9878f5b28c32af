import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { OperationPhase, ParticipantPhase } from '../../../formats/recovery/journal.ts';
import type { ApiServerRecord, ParticipantReport } from '../../../formats/recovery/messages.ts';
import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import { commandTexts } from '../../../formats/status/next-command.ts';
import { lossOfPlan } from '../../../health/assessment/loss/loss-text.ts';
import type { Successor } from '../../../health/history/successors.ts';
import type { GateRun } from '../gate/gate-run.ts';
import type { HookRecord } from '../hooks/hook-record.ts';
import { memberHosts } from '../operation/expected-cluster.ts';
import { isEnding } from '../operation/phases.ts';
import type { CoordinatorState } from '../protocol/coordinator-state.ts';
import { nextCommands } from './next-commands.ts';
import { sourceOf } from './operation-source.ts';

interface LocalState {
  readonly plan: OperationPlan;
  readonly openedAt: string;
  readonly endedAt?: string;
  /** The hooks that ran for the operation on this host, or are due. */
  readonly hooks: readonly HookRecord[];
  /** Time since the last request from a coordinator. */
  readonly coordinatorSilentMs: number;
  /** Why this host cannot write its journal. */
  readonly journalProblem?: string | undefined;
  /** Why the operation cannot succeed, if the coordinator reported that to this host. */
  readonly cause?: Failure | undefined;
  /** The state of this host. */
  readonly own: ParticipantReport;
  /** Present if this host is the coordinator. */
  readonly coordinator?: CoordinatorState;
  readonly gate?: GateRun | undefined;
  /** Time since the last progress, if this host is the coordinator. */
  readonly noProgressMs?: number | undefined;
  /** What happened after the operation. */
  readonly place: Successor;
}

/** Returns the state of an operation as this host knows it, for `restore status` and the API. */
export function viewOf(seen: LocalState): OperationView {
  const { plan, own, gate } = seen;
  const { operation } = plan.decided;
  const { coordinator, phase, reports, epoch, failure, without } = progressOf(seen);
  const hosts = plan.decided.hosts.map(({ agent }) =>
    withoutUndoneData(hostView(agent, reports[agent], coordinator), seen.place),
  );
  return {
    operation,
    role: coordinator === undefined ? 'participant' : 'coordinator',
    coordinator: epoch.agent,
    epoch: epoch.counter,
    planHash: plan.hash,
    phase,
    startedAt: seen.openedAt,
    ...sourceOf(plan.decided),
    ...decisionsOf(own),
    hosts,
    gate: [...(gate?.status ?? [])],
    ...withoutAbsent({
      endedAt: seen.endedAt,
      failure: failure ?? (coordinator === undefined ? seen.cause : undefined) ?? journalFailure(seen),
      without: without.length === 0 ? undefined : [...without],
      forced: coordinator?.forced,
      revisionBump: bumpOf(plan),
      lostRevisions: plan.measured.lostRevisions,
      lostAtMost: plan.measured.lostAtMost,
      lossUnknown: plan.measured.lossUnknown,
      completeUntil: plan.measured.completeUntil,
      lostAuth: lossOfPlan(plan.measured).lostAuth,
      ...downtimeOf(reports, gate?.servingSinceMs),
      apiDowntimeMs: apiDowntimeOf(plan, coordinator),
      result: resultOf(gate),
      hooks: hooksView(seen.hooks),
      undoneBy: undoneBy(seen.place),
    }),
    next: commandTexts(
      nextCommands({
        phase,
        plan,
        hasControlPlane: own.apiServer !== undefined,
        ...withoutAbsent(waitingOf(seen)),
      }).filter(({ name }) => name !== 'restore clean' || hosts.some(hasOldData)),
    ),
  };
}

function hasOldData({ setAside = [] }: HostView): boolean {
  return setAside.length > 0;
}

function waitingOf({ coordinator, coordinatorSilentMs, noProgressMs, journalProblem, place }: LocalState) {
  return { coordinator, coordinatorSilentMs, noProgressMs, journalProblem, place };
}

/** An unwritable journal blocks this host, although no step has failed. */
function journalFailure({ journalProblem }: LocalState): Failure | undefined {
  return journalProblem === undefined ? undefined : { code: 'JOURNAL_UNWRITABLE', message: journalProblem };
}

/** Returns the state of the whole operation on the coordinator, else the state of this host. */
function progressOf({ coordinator, own }: LocalState) {
  if (coordinator !== undefined) return { coordinator, ...coordinator };
  const { epoch, failure } = own;
  return {
    coordinator,
    phase: operationPhaseOf(own),
    reports: { [own.agent]: own },
    epoch,
    failure,
    without: [],
  };
}

/** Returns the decisions that this host knows, or else its votes. */
function decisionsOf({ votes, decided }: ParticipantReport): Pick<OperationView, 'commit' | 'acceptance'> {
  return withoutAbsent({
    commit: decided.commit ?? votes.commit?.decision,
    acceptance: decided.acceptance ?? votes.acceptance?.decision,
  });
}

function hooksView(hooks: readonly HookRecord[]): OperationView['hooks'] {
  if (hooks.length === 0) return undefined;
  return hooks.map(({ hook, after, state, reason }) => ({
    hook,
    state,
    ...withoutAbsent({ after, reason }),
  }));
}

function bumpOf({ decided }: OperationPlan): number | undefined {
  return 'revisions' in decided && decided.revisions?.action === 'bump' ? decided.revisions.by : undefined;
}

function hostView(
  agent: string,
  report: ParticipantReport | undefined,
  coordinator: CoordinatorState | undefined,
): OperationView['hosts'][number] {
  const refused = coordinator?.refused[agent];
  const reachable = coordinator?.silentSinceMs[agent] === undefined;
  if (report === undefined)
    return { agent, reachable, ...(refused === undefined ? {} : { failure: refused }) };
  const { phase, step, bytes, totalBytes, failure, setAside } = report;
  const { problem: apiServerProblem, endpointProblem } = phase === 'finished' ? { ...report.apiServer } : {};
  const known = withoutAbsent({
    step,
    bytes,
    totalBytes,
    failure,
    setAside,
    apiServerProblem,
    endpointProblem,
  });
  return { agent, phase, reachable, ...known };
}

function undoneBy(place: Successor): string | undefined {
  return place.kind === 'undone' ? place.by : undefined;
}

/** After an undo, the data that was set aside is in use again. */
function withoutUndoneData(host: HostView, place: Successor): HostView {
  if (undoneBy(place) === undefined) return host;
  const { setAside: _, ...rest } = host;
  return rest;
}

type HostView = OperationView['hosts'][number];

/** Removes fields that are `undefined`. */
function withoutAbsent<T extends object>(fields: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: Exclude<T[K], undefined>;
  };
}

function downtimeOf(
  reports: Readonly<Record<string, ParticipantReport>>,
  servingSinceMs: number | undefined,
): Pick<OperationView, 'stoppedAt' | 'downtimeMs'> {
  const stops = Object.values(reports).flatMap(({ stopAskedAtMs }) => stopAskedAtMs ?? []);
  if (stops.length === 0) return {};
  const firstMs = Math.min(...stops);
  return {
    stoppedAt: new Date(firstMs).toISOString(),
    ...(servingSinceMs === undefined ? {} : { downtimeMs: Math.max(0, servingSinceMs - firstMs) }),
  };
}

/** Returns `undefined` until the API servers of all serving hosts are ready. Only the coordinator knows that. */
function apiDowntimeOf(
  { decided }: OperationPlan,
  coordinator: CoordinatorState | undefined,
): number | undefined {
  if (coordinator === undefined) return undefined;
  const { reports, without } = coordinator;
  const records = memberHosts(decided)
    .filter(({ agent }) => !without.includes(agent))
    .flatMap<ApiServerRecord>(({ agent }) =>
      reports[agent] === undefined ? {} : (reports[agent].apiServer ?? []),
    );
  const readyMs = Math.max(...records.map(({ readyAtMs = Infinity }) => readyAtMs));
  const stoppedMs = Math.min(...records.map(({ heldAtMs = Infinity }) => heldAtMs));
  return Number.isFinite(readyMs - stoppedMs) ? Math.max(0, readyMs - stoppedMs) : undefined;
}

function resultOf(gate: GateRun | undefined): OperationView['result'] {
  const passed = gate?.passed;
  if (passed === undefined) return undefined;
  const { clusterId, revision, hash, keyCount } = passed;
  return { clusterId, revision, hashKv: hash, ...(keyCount === undefined ? {} : { keyCount }) };
}

const OPERATION_PHASE: Record<ParticipantPhase, OperationPhase> = {
  preparing: 'preparing',
  prepared: 'prepared',
  stopping: 'stopping',
  stopped: 'stopped',
  confirming: 'stopped',
  confirmed: 'stopped',
  committing: 'committing',
  started: 'verifying',
  finishing: 'accepted',
  finished: 'finished',
  aborting: 'aborting',
  aborted: 'aborted',
  'rollback-stopping': 'rolling-back',
  'rollback-stopped': 'rolling-back',
  'rolling-back': 'rolling-back',
  'rolled-back': 'rolled-back',
};

/**
 * Returns the phase of the operation as a participant sees it. `stuck` means that the participant
 * failed in a phase that it must complete, so the operator has to act.
 */
function operationPhaseOf({ phase, failure }: ParticipantReport): OperationPhase {
  return failure !== undefined && isEnding(phase) ? 'stuck' : OPERATION_PHASE[phase];
}
