import type { PointContext } from '../../backup/points/point-context.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { ControlParams, ControlResult } from '../../formats/methods/control.ts';
import type { HostRelease } from '../../formats/recovery/host-release.ts';
import type { TakeoverOrder } from '../../formats/recovery/journal.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import {
  commandText,
  commandTexts,
  parseCommand,
  type NextCommand,
} from '../../formats/status/next-command.ts';
import { commandsAfterRelease } from '../../health/advice/commands/commands-after-restore.ts';
import { backupsOnly } from '../../host/supervisor/backups-only.ts';
import { HostReleases } from '../../recovery/release/release-host.ts';
import { isEnded } from '../../recovery/restore/operation/phases.ts';
import { planUndo } from '../../recovery/restore/planner/plan-operation.ts';
import { outcomesOf } from '../../recovery/restore/runner/ask-for-outcome.ts';
import type { LocalOperation } from '../../recovery/restore/runner/local-operation.ts';
import { planFromRequest } from '../../recovery/sources/plan-from-request.ts';
import type { ControlContext, ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { planner, sourcesOf } from '../parts/planner.ts';
import { withActualLoss, withActualLosses } from '../status/actual-losses.ts';
import { cleanHandler } from './clean-handler.ts';
import type { PlanStore } from './plan-store.ts';
import { watchAllHosts } from './watch-all-hosts.ts';

type RestoreMethod = Extract<keyof ControlHandlers, `restore.${string}`>;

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
      const task = { ...sourcesOf(parts), ...context, identities: [], without: request.without };
      const forRestore = { ...task, points: { ...points, isForRestore: true } };
      const { point, ...plan } = await planFromRequest(forRestore, request);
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
      const plan = await plans.take(planHash);
      if (plan.measured.byHand !== undefined) throw backupsOnly(plan.measured.byHand.because.join(', '));
      const operation = await operations.run(plan, requestedBy);
      return await follow(parts, operation, context);
    },
    'restore.watch': async ({ operation: id }, context) => {
      const operation = operations.get(id);
      return await watchAllHosts(parts, operation, context, (own) => follow(parts, operation, own));
    },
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

/** Handles `lifeboat restore release`. */
function releaseHandler(parts: AgentParts): Pick<ControlHandlers, 'restore.release'> {
  const { config } = parts;
  const { name: agent } = config.agent;
  const releases = new HostReleases({ ...parts, agent, directories: config.etcd });
  return {
    'restore.release': async ({ confirmed, ...request }, { signal }): Promise<Result> => {
      if (confirmed === undefined) {
        const planned = await releases.plan(request, signal);
        return { ...planned, next: otherCommands(parts, planned.release) };
      }
      const released = await releases.run({ ...request, confirmed });
      return { ...released, next: commandTexts(nextCommands(released.release)) };
    },
  };
}

function nextCommands({ operation, kind, data, left }: HostRelease): NextCommand[] {
  const missing = data.holds === 'none' ? data.path : undefined;
  return commandsAfterRelease(operation, { isDone: true, missing, left: kind === 'hold' ? [] : left });
}

type Result = ControlResult<'restore.release'>;

function viewOf({ operations }: AgentParts, { operation }: HostRelease) {
  return operations.views().find((view) => view.operation === operation);
}

/** Returns the commands that can end the operation on all hosts. */
function otherCommands(parts: AgentParts, release: HostRelease): string[] {
  if (release.kind === 'rejoin')
    return [commandText({ name: 'member rejoin', note: 'continues the rejoin' })];
  const next = viewOf(parts, release)?.next ?? [];
  return next.filter((command) => !isPlainRelease(parseCommand(command)));
}

function isPlainRelease(command: NextCommand | undefined): boolean {
  return command?.name === 'restore release' && command.movesBack === undefined;
}
