import { majorityOf } from '../../../base/majority.ts';
import type { OperationPhase, ParticipantPhase } from '../../../formats/recovery/journal.ts';
import { isUndo, type OperationPlan } from '../../../formats/recovery/plan.ts';
import type { NextCommand } from '../../../formats/status/next-command.ts';
import {
  commandAfterFailure,
  commandsAfterFinish,
  releaseCommand,
} from '../../../health/advice/commands/commands-after-restore.ts';
import type { Successor } from '../../../health/history/successors.ts';
import { STEP } from '../operation/step-names.ts';
import { expectedHosts, follows, type CoordinatorState } from '../protocol/coordinator-state.ts';
import { refusalOf } from '../protocol/operator-requests.ts';

interface OperationStatus {
  readonly phase: OperationPhase;
  readonly plan: OperationPlan;
  /** Present if this host is the coordinator. */
  readonly coordinator?: CoordinatorState;
  /** Time since the last request from the coordinator, if that is another host. */
  readonly coordinatorSilentMs?: number;
  /** Time since the last progress, if this host is the coordinator. */
  readonly noProgressMs?: number;
  /** Why this host cannot write its journal. The agent retries until it succeeds. */
  readonly journalProblem?: string;
  /** What happened after the operation finished. */
  readonly place?: Successor;
  /** Whether the supervisor of this host controls Kubernetes. */
  readonly hasControlPlane?: boolean;
}

/** A running coordinator contacts each host every few seconds. */
const SILENT_MS = 15_000;

/**
 * Returns the commands that the operator can run now, the recommended command first. While the
 * operation makes progress, that is `restore watch`. Without progress, it is the command that
 * excludes the fewest hosts. Never returns a command that the agent would refuse.
 */
export function nextCommands(status: OperationStatus): NextCommand[] {
  const { phase, plan, coordinator } = status;
  const id = plan.decided.operation;
  if (phase === 'finished') return [...kubeletCommands(status), ...commandsAfterFinish(plan, status.place)];
  if (phase === 'aborted' || phase === 'rolled-back') return [commandAfterFailure(plan)];
  if (coordinator === undefined) return participantCommands(status, id);
  const commands = coordinatorCommands(coordinator, status, id);
  return [...takeoverElsewhere(status, id), ...commands];
}

/** An undo lets revisions go back, and the watches of a kubelet then stay silent. */
function kubeletCommands({ plan, hasControlPlane = false }: OperationStatus): NextCommand[] {
  const note = 'once on every node, workers too; until then, it misses changes of pods';
  return hasControlPlane && isUndo(plan) ? [{ name: 'systemctl restart kubelet', note }] : [];
}

/**
 * Suggests a takeover from another host, because a coordinator without a writable journal cannot
 * act.
 */
function takeoverElsewhere(
  { phase, coordinator, journalProblem }: OperationStatus,
  id: string,
): NextCommand[] {
  if (journalProblem === undefined || phase === 'stuck' || (coordinator?.hosts.length ?? 0) < 2) return [];
  return [takeover(id, `on another host; this agent ${journalProblem}`)];
}

function participantCommands(
  { phase, coordinatorSilentMs = 0, journalProblem }: OperationStatus,
  id: string,
): NextCommand[] {
  if (phase === 'stuck')
    return [takeover(id, 'after you fixed the failure on this host'), releaseCommand(id)];
  const note = journalProblem && `continues after you fixed this: ${journalProblem}`;
  const watch: NextCommand = { name: 'restore watch', arg: id, note };
  if (coordinatorSilentMs < SILENT_MS) return [watch];
  const silence = `the coordinator has been silent for ${Math.round(coordinatorSilentMs / 1000)} s`;
  return [takeover(id, silence), watch, releaseCommand(id)];
}

function takeover(id: string, note: string): NextCommand {
  return { name: 'restore takeover', arg: id, note };
}

function coordinatorCommands(
  state: CoordinatorState,
  { noProgressMs = 0 }: OperationStatus,
  id: string,
): NextCommand[] {
  const { phase } = state;
  const watch: NextCommand = { name: 'restore watch', arg: id };
  if (phase === 'taking-over')
    return [watch, ...takeoverWithoutForce(state, id), ...forcedTakeover(state, id), releaseCommand(id)];
  if (phase === 'stuck')
    return [
      ...acceptOrRollback(state, id, unavailableHosts(state)),
      { name: 'restore resume', arg: id, note: 'after you fixed the failure' },
      releaseCommand(id),
    ];
  // That wait has its own time limit.
  const awaitsApiServer = Object.values(state.reports).some(
    ({ step }) => step === STEP.awaitApiServer || step === STEP.awaitEndpoint,
  );
  const isStalled = noProgressMs >= SILENT_MS && !awaitsApiServer;
  if (refusalOf(state, { kind: 'abort', without: [] }) === undefined)
    return withWatch([{ name: 'restore abort', arg: id }], watch, isStalled);
  const commands = commandsWithoutHosts(state, id, isStalled);
  return [
    ...withWatch([...commands, ...takeoverAfterFailure(state, id)], watch, isStalled),
    ...takeoverWithoutMajority(state, id),
    ...(isStalled ? [releaseCommand(id)] : []),
  ];
}

/**
 * Suggests excluding unreachable and late hosts if enough hosts remain, else only the unreachable
 * ones.
 */
function commandsWithoutHosts(state: CoordinatorState, id: string, isStalled: boolean): NextCommand[] {
  const unavailable = unavailableHosts(state);
  const late = isStalled ? lateHosts(state) : [];
  const commands = late.length === 0 ? [] : acceptOrRollback(state, id, [...unavailable, ...late]);
  return commands.length > 0 || unavailable.length === 0
    ? commands
    : acceptOrRollback(state, id, unavailable);
}

function withWatch(commands: readonly NextCommand[], watch: NextCommand, isStalled: boolean): NextCommand[] {
  return isStalled ? [...commands, watch] : [watch, ...commands];
}

const AWAITED = {
  committing: ['started'],
  'rolling-back': ['rollback-stopped', 'rolling-back', 'rolled-back'],
} as const satisfies Partial<Record<OperationPhase, readonly ParticipantPhase[]>>;

/** Returns reachable hosts that have not reached the phase the coordinator waits for. */
function lateHosts(state: CoordinatorState): string[] {
  const { phase, reports, ballot } = state;
  if (ballot?.decided !== true || (phase !== 'committing' && phase !== 'rolling-back')) return [];
  const awaited: readonly ParticipantPhase[] = AWAITED[phase];
  const unavailable = unavailableHosts(state);
  return expectedHosts(state).filter((agent) => {
    const report = reports[agent];
    return !unavailable.includes(agent) && report !== undefined && !awaited.includes(report.phase);
  });
}

/**
 * Suggests a takeover without `--force-outcome` when a majority is reachable. A forced takeover
 * waits for every host that is not excluded. A normal one needs only a majority.
 */
function takeoverWithoutForce(state: CoordinatorState, id: string): NextCommand[] {
  const following = state.hosts.filter((agent) => follows(state, agent)).length;
  if (state.forced === undefined || following < majorityOf(state.hosts.length)) return [];
  return [takeover(id, 'needs no force, a majority of the hosts is reachable')];
}

/** Suggests to accept or roll back a committed restore without these hosts, if that is allowed. */
function acceptOrRollback(state: CoordinatorState, id: string, without: readonly string[]): NextCommand[] {
  return (['accept', 'rollback'] as const)
    .filter((kind) => refusalOf(state, { kind, without }) === undefined)
    .map((kind) => ({ name: `restore ${kind}`, arg: id, options: { '--without': without } }));
}

/**
 * Suggests a takeover after a failure. A failed host does not vote until a new coordinator asks it.
 */
function takeoverAfterFailure({ ballot, hosts, reports }: CoordinatorState, id: string): NextCommand[] {
  const failed = hosts.filter((agent) => reports[agent]?.failure !== undefined);
  if (ballot?.decided !== false || failed.length === 0) return [];
  return [takeover(id, `after you fixed the failure on ${failed.join(' and ')}`)];
}

/**
 * Suggests a forced outcome if no majority can vote any more. Excluded hosts count as hosts that
 * cannot vote.
 */
function takeoverWithoutMajority(state: CoordinatorState, id: string): NextCommand[] {
  return state.ballot?.decided === false ? forcedTakeover(state, id) : [];
}

function forcedTakeover(state: CoordinatorState, id: string): NextCommand[] {
  const silent = state.hosts.filter(
    (agent) => !follows(state, agent) || state.silentSinceMs[agent] !== undefined,
  );
  if (state.hosts.length - silent.length >= majorityOf(state.hosts.length)) return [];
  const reason = `${silent.join(' and ')} dead for good`;
  const note = 'only if these hosts are dead for good; replace the reason by your evidence';
  const options = { '--force-outcome': 'abort', '--without': silent, '--reason': reason };
  return [{ ...takeover(id, note), options }];
}

function unavailableHosts({ hosts, silentSinceMs, refused, without }: CoordinatorState): string[] {
  return hosts.filter(
    (agent) =>
      !without.includes(agent) && (silentSinceMs[agent] !== undefined || refused[agent] !== undefined),
  );
}
