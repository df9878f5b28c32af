import { AgentError } from '../../base/agent-error.ts';
import { formatTooNew } from '../../base/files/state-file.ts';
import type { ControlResult } from '../../formats/control.ts';
import type { PlanRequest } from '../../formats/plan-request.ts';
import type { RestorePlan } from '../../formats/restore-plan.ts';
import { findNewestMember } from '../restore/find-newest-member.ts';
import { planCommandFor } from '../restore/plan-command.ts';
import { planOperation } from '../restore/plan-operation.ts';
import { pointOfRequest, reachPointOfPlan } from './plan-point.ts';
import { withNewerCopy } from './propose-copy.ts';
import type { Reached } from './reach-point.ts';
import type { SourceTask } from './source-task.ts';

/** Long, because a database copy can take hours. A failed peer is detected by its link. */
const COPY_TIMEOUT_MS = 24 * 3_600_000;

/** The limit in the plan's schema. */
const MAX_WARNING_LENGTH = 8192;

export async function planFromRequest(
  task: SourceTask,
  request: PlanRequest,
): Promise<ControlResult<'restore.plan'>> {
  const { signal, onProgress } = task;
  const input = { ...inputOf(request), snapshot: await snapshotOf(task, request) };
  const wanted = pointOfRequest(task, request);
  const made: { reaching?: Promise<Reached | undefined> | undefined } = {};
  const makePlan = async (offsiteRevision = 0): Promise<RestorePlan> => {
    onProgress({ phase: 'collecting facts from all hosts' });
    made.reaching ??= wanted && reachPointOfPlan(task, { input, wanted });
    const reached = await made.reaching;
    const snapshot = reached === undefined ? input.snapshot : { id: reached.manifest.id };
    return await planOperation(task.planner, { ...input, snapshot, offsiteRevision }, signal);
  };
  const planCommand = (id: string, isForeign: boolean): string =>
    planCommandFor({ ...input, allowForeign: input.allowForeign || isForeign }, id);
  const goesBack = wanted !== undefined && wanted.by !== 'now';
  const plan = await withNewerCopy(task, { makePlan, planCommand, goesBack }, signal);
  const { point } = (await made.reaching) ?? {};
  if (point === undefined) return plan;
  const warnings = [
    ...point.warnings.map((text) => text.slice(0, MAX_WARNING_LENGTH)),
    ...plan.measured.warnings,
  ];
  return { ...plan, measured: { ...plan.measured, warnings }, point };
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
async function snapshotOf(task: SourceTask, request: PlanRequest): Promise<'latest' | { id: string }> {
  const { source, reason } = request;
  const { signal, onProgress } = task;
  switch (source.from) {
    case 'latest':
    case 'point':
      return 'latest';
    case 'snapshot':
      if (source.id === 'latest') return 'latest';
      await refuseNewerSnapshot(task, source.id);
      return { id: source.id };
    case 'file': {
      const onBytes = (bytes: number): void => {
        onProgress({ phase: `importing ${source.path}`, bytes });
      };
      const options = reason === undefined ? { onBytes } : { onBytes, reason };
      return { id: (await task.catalog.importFile(source.path, options, signal)).id };
    }
    case 'member':
      return { id: await copyMember(task, { ...request, agent: source.agent }) };
  }
}

async function copyMember(
  task: SourceTask,
  { agent: named, reason, skipHashCheck, without }: PlanRequest & { readonly agent: string | undefined },
): Promise<string> {
  const { signal, onProgress } = task;
  // Checked before the copy, because the plan would reject the copy later.
  if (!skipHashCheck || reason === undefined)
    throw new AgentError('SNAPSHOT_UNVERIFIED', 'the data of a member has no hash to verify');
  const agent = named ?? (await findNewestMember(task.planner, without, signal));
  onProgress({ phase: `copying the data of ${agent}` });
  return (await task.planner.call(agent, 'member.copy', {}, { timeoutMs: COPY_TIMEOUT_MS, signal })).id;
}

/** Without this check, the plan would say that no host has the snapshot. */
async function refuseNewerSnapshot({ catalog }: SourceTask, id: string): Promise<void> {
  // A snapshot directory that hangs must not prevent a plan.
  const unusable = await catalog.unusable().catch(() => []);
  const newer = unusable.find((entry) => entry.id === id && entry.state === 'newer');
  if (newer !== undefined) throw formatTooNew(id, newer.problem);
}
