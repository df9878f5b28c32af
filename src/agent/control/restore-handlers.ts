import type { PointContext } from '../../backup/points/point-context.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { formatTooNew } from '../../base/files/state-file.ts';
import type { ControlParams, ControlResult } from '../../formats/control.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import type { PlanRequest } from '../../formats/plan-request.ts';
import type { TakeoverOrder } from '../../formats/restore-journal.ts';
import type { RestorePlan } from '../../formats/restore-plan.ts';
import type { Planner } from '../../health/survey/collect-facts.ts';
import { outcomesOf } from '../../recovery/restore/ask-for-outcome.ts';
import { findNewestMember } from '../../recovery/restore/find-newest-member.ts';
import type { LocalOperation } from '../../recovery/restore/local-operation.ts';
import { isEnded } from '../../recovery/restore/phases.ts';
import { planOperation, planUndo } from '../../recovery/restore/plan-operation.ts';
import { planCommandFor } from '../../recovery/restore/plan-command.ts';
import type { AgentParts } from '../agent-parts.ts';
import type { ControlContext, ControlHandlers } from '../http/control-handlers.ts';
import type { Reached } from '../points/reach-point.ts';
import { withActualLoss, withActualLosses } from './actual-losses.ts';
import { cleanHandler } from './clean-handler.ts';
import { pointOfRequest, reachPointOfPlan } from './plan-point.ts';
import type { PlanStore } from './plan-store.ts';
import { withNewerCopy } from './propose-copy.ts';
import { releaseHandler } from './release-handler.ts';

type RestoreMethod = Extract<keyof ControlHandlers, `restore.${string}`>;

/** Long, because a database copy can take hours. A failed peer is detected by its link. */
const COPY_TIMEOUT_MS = 24 * 3_600_000;

/** The limit in the plan's schema. */
const MAX_WARNING_LENGTH = 8192;

/** Handles `lifeboat restore …`. */
export function restoreHandlers(
  parts: AgentParts,
  plans: PlanStore,
  points: PointContext,
): Pick<ControlHandlers, RestoreMethod> {
  const { operations } = parts;
  return {
    ...cleanHandler(parts),
    ...releaseHandler(parts),
    'restore.plan': async (request, context) => {
      operations.known.requireReadable();
      const { point, ...plan } = await planRestore(parts, points, request, context);
      await plans.keep(plan);
      return point === undefined ? plan : { ...plan, point };
    },
    'restore.undo.plan': async (input, { signal, onProgress }) => {
      onProgress({ phase: 'collecting facts from all hosts' });
      operations.known.requireReadable();
      const plan = await planUndo(planner(parts), input, signal);
      await plans.keep(plan);
      return plan;
    },
    'restore.run': async ({ planHash, requestedBy }, context) => {
      const operation = await operations.run(await plans.take(planHash), requestedBy);
      return await follow(parts, operation, context);
    },
    'restore.watch': async ({ operation }, context) =>
      await follow(parts, operations.get(operation), context),
    'restore.status': async () => ({ operations: await withActualLosses(parts, operations.views()) }),
    'restore.request': async (request, context) => {
      const operation = operations.get(request.operation);
      await askCoordinator(parts, operation, request, context.signal);
      return await follow(parts, operation, context);
    },
    'restore.takeover': async (request, context) =>
      await takeOver(parts, operations.get(request.operation), request, context),
    'restore.resume': async (request, context) => {
      const operation = operations.get(request.operation);
      await requireNoCoordinator(parts, operation, context.signal);
      return await takeOver(parts, operation, request, context);
    },
  };
}

async function planRestore(
  parts: AgentParts,
  points: PointContext,
  request: PlanRequest,
  context: ControlContext,
): Promise<ControlResult<'restore.plan'>> {
  const { signal, onProgress } = context;
  const input = { ...inputOf(request), snapshot: await snapshotOf(parts, request, context) };
  const wanted = pointOfRequest(parts, request);
  const made: { reaching?: Promise<Reached | undefined> | undefined } = {};
  const makePlan = async (offsiteRevision = 0): Promise<RestorePlan> => {
    onProgress({ phase: 'collecting facts from all hosts' });
    made.reaching ??=
      wanted && reachPointOfPlan(parts, { planner: planner(parts), points, input, wanted }, context);
    const reached = await made.reaching;
    const snapshot = reached === undefined ? input.snapshot : { id: reached.manifest.id };
    return await planOperation(planner(parts), { ...input, snapshot, offsiteRevision }, signal);
  };
  const planCommand = (id: string, isForeign: boolean): string =>
    planCommandFor({ ...input, allowForeign: input.allowForeign || isForeign }, id);
  const goesBack = wanted !== undefined && wanted.by !== 'now';
  const plan = await withNewerCopy(parts, { makePlan, planCommand, goesBack }, signal);
  const { point } = (await made.reaching) ?? {};
  if (point === undefined) return plan;
  const warnings = [
    ...point.warnings.map((text) => text.slice(0, MAX_WARNING_LENGTH)),
    ...plan.measured.warnings,
  ];
  return { ...plan, measured: { ...plan.measured, warnings }, point };
}

/** What is needed to ask all hosts. */
export function planner({
  config,
  call,
  clock,
  history,
  agentList,
}: Pick<AgentParts, 'config' | 'call' | 'clock' | 'history' | 'agentList'>): Planner {
  const { name } = config.agent;
  const { rejected = [] } = history.record;
  // The configuration in force keeps a forgotten agent until running work has ended.
  const peers = config.mesh.peers.filter(
    (peer) => agentList === undefined || agentList.find(peer.name)?.url !== undefined,
  );
  return {
    coordinator: name,
    agents: [name, ...peers.map((peer) => peer.name)],
    call,
    clock,
    rejected,
  };
}

function inputOf(request: PlanRequest) {
  const { skipHashCheck, reason, discardCurrent, allowForeign, disarmAlarms, bumpRevision, without } =
    request;
  return {
    ...(request.source.from === 'point' ? { point: request.source.point } : {}),
    skipHashCheck,
    ...(reason === undefined ? {} : { reason }),
    discardCurrent,
    allowForeign,
    disarmAlarms,
    ...(bumpRevision === undefined ? {} : { bumpRevision }),
    ...(request.testRestore === undefined ? {} : { testRestore: request.testRestore }),
    ...(request.allowNewerSnapshot === undefined ? {} : { allowNewerSnapshot: request.allowNewerSnapshot }),
    ...(request.allowUntestedEtcd === undefined ? {} : { allowUntestedEtcd: request.allowUntestedEtcd }),
    without,
  };
}

/** Imports a file, or copies the database of a member, so that the agent on that host has a stored snapshot. */
async function snapshotOf(
  parts: AgentParts,
  request: PlanRequest,
  context: ControlContext,
): Promise<'latest' | { id: string }> {
  const { source, reason } = request;
  const { signal, onProgress } = context;
  switch (source.from) {
    case 'latest':
    case 'point':
      return 'latest';
    case 'snapshot':
      if (source.id === 'latest') return 'latest';
      await refuseNewerSnapshot(parts, source.id);
      return { id: source.id };
    case 'file': {
      const onBytes = (bytes: number): void => {
        onProgress({ phase: `importing ${source.path}`, bytes });
      };
      const options = reason === undefined ? { onBytes } : { onBytes, reason };
      return { id: (await parts.catalog.importFile(source.path, options, signal)).id };
    }
    case 'member':
      return { id: await copyMember(parts, { ...request, agent: source.agent }, context) };
  }
}

async function copyMember(
  parts: AgentParts,
  { agent: named, reason, skipHashCheck, without }: PlanRequest & { readonly agent: string | undefined },
  { signal, onProgress }: ControlContext,
): Promise<string> {
  // Checked before the copy, because the plan would reject the copy later.
  if (!skipHashCheck || reason === undefined)
    throw new AgentError('SNAPSHOT_UNVERIFIED', 'the data of a member has no hash to verify');
  const agent = named ?? (await findNewestMember(planner(parts), without, signal));
  onProgress({ phase: `copying the data of ${agent}` });
  return (await parts.call(agent, 'member.copy', {}, { timeoutMs: COPY_TIMEOUT_MS, signal })).id;
}

/** Without this check, the plan would say that no host has the snapshot. */
async function refuseNewerSnapshot({ catalog }: AgentParts, id: string): Promise<void> {
  // A snapshot directory that hangs must not prevent a plan.
  const unusable = await catalog.unusable().catch(() => []);
  const newer = unusable.find((entry) => entry.id === id && entry.state === 'newer');
  if (newer !== undefined) throw formatTooNew(id, newer.problem);
}

async function askCoordinator(
  { call }: AgentParts,
  operation: LocalOperation,
  { kind, without, requestedBy }: ControlParams<'restore.request'>,
  signal: AbortSignal,
): Promise<void> {
  const { agent } = operation.epoch;
  const request = { operation: operation.id, kind, without, requestedBy };
  try {
    await call(agent, 'restore.request', request, { timeoutMs: 10_000, signal });
  } catch (cause) {
    const { code, message, retryable } = asAgentError(cause);
    if (!retryable && code !== 'OPERATION_UNKNOWN') throw cause;
    throw new AgentError(
      'PEER_UNREACHABLE',
      `the coordinator ${agent} is not reachable: ${message}. To coordinate from this host, run lifeboat restore takeover ${operation.id}`,
      { cause },
    );
  }
}

async function takeOver(
  parts: AgentParts,
  operation: LocalOperation,
  { order, requestedBy }: { readonly order?: TakeoverOrder | undefined; readonly requestedBy: string },
  context: ControlContext,
): Promise<OperationView> {
  const outcomes = await outcomesOf(parts.call, operation, context.signal);
  const known = outcomes.flatMap(({ epoch }) => epoch ?? []);
  await parts.operations.takeOver(operation, {
    known,
    requestedBy,
    ...(order === undefined ? {} : { order }),
  });
  return await follow(parts, operation, context);
}

/** @throws {AgentError} `OPERATION_REFUSED` with the name of the active coordinator. */
async function requireNoCoordinator(
  { call }: AgentParts,
  operation: LocalOperation,
  signal: AbortSignal,
): Promise<void> {
  const outcomes = await outcomesOf(call, operation, signal);
  const active = outcomes.find(({ drives }) => drives !== undefined && !isEnded(drives));
  if (active === undefined) return;
  const { drives = 'unknown', epoch } = active;
  throw new AgentError(
    'OPERATION_REFUSED',
    `${epoch?.agent ?? 'another host'} already coordinates ${operation.id}, which is ${drives}`,
  );
}

/** Reports each change until the operation has ended on this host. If the client disconnects, the operation continues. */
async function follow(
  parts: AgentParts,
  operation: LocalOperation,
  { signal, onProgress }: ControlContext,
): Promise<OperationView> {
  const { operations } = parts;
  const ended = await new Promise<OperationView>((resolve, reject) => {
    const show = (): void => {
      const view = operation.view();
      if (view.endedAt === undefined) {
        onProgress({ phase: view.phase, operation: view });
        return;
      }
      stop();
      resolve(view);
    };
    const stopFollowing = (): void => {
      stop();
      reject(new AgentError('CANCELLED', `no longer following ${operation.id}, which continues`));
    };
    const unlisten = operations.onChange((changed) => {
      if (changed === operation) show();
    });
    const stop = (): void => {
      unlisten();
      signal.removeEventListener('abort', stopFollowing);
    };
    signal.addEventListener('abort', stopFollowing);
    if (signal.aborted) stopFollowing();
    else show();
  });
  return await withActualLoss(parts, ended);
}
