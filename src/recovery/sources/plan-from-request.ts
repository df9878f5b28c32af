import { openGiven } from '../../backup/catalog/import-export/open-given.ts';
import { AgentError, asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { formatTooNew } from '../../base/files/state-file.ts';
import { LOSS_OF_ENDED } from '../../formats/cluster/history.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import type { PlanRequest } from '../../formats/recovery/plan-request.ts';
import type { RestorePlan } from '../../formats/recovery/plan.ts';
import { disputeOfMember } from '../../formats/snapshot/member-dispute.ts';
import { commandText } from '../../formats/status/next-command.ts';
import { recommendCopy, type NewestCopy } from '../../health/advice/actions/recommend-copy.ts';
import { memberOptions, planWith } from '../../health/advice/commands/commands.ts';
import { differenceIn } from '../../host/temporary-etcd/checkpoints.ts';
import { planCommandFor } from '../restore/plan/plan-command.ts';
import { findNewestMember } from '../restore/planner/find-newest-member.ts';
import {
  planOperation,
  surveyBeforePlan,
  type HostsBeforePlan,
  type PlanInput,
} from '../restore/planner/plan-operation.ts';
import { pointOfRequest } from './choose-source.ts';
import { describePoint } from './describe-point.ts';
import { newestCopyIn, withFetchAdvice } from './propose-copy.ts';
import { reachPoint, type PointRequest, type Reached } from './reach-point.ts';
import { lacksKey, type SourceTask } from './source-task.ts';
import { viewStore, type StoreView } from './view-store.ts';

/** Limits the copy of a member's data, which can take hours. The link detects a failed peer. */
const COPY_TIMEOUT_MS = 24 * 3_600_000;

/** The longest warning that the schema of a plan allows. */
const MAX_WARNING_LENGTH = 8192;

/**
 * Makes the plan for `lifeboat restore plan`: look at the store and the hosts, choose a source,
 * reach it, plan, and advise.
 *
 * @throws {AgentError} The errors of `reachPoint` and `planOperation`.
 */
export async function planFromRequest(
  task: SourceTask,
  request: PlanRequest,
): Promise<ControlResult<'restore.plan'>> {
  const { source, ...options } = request;
  const named = source.from === 'point' ? source.point : undefined;
  const input = { ...options, point: named, snapshot: await snapshotOf(task, request) };
  const goesBack = named !== undefined && (named.by !== 'now' || named.history !== undefined);
  // Without the key, a plan lists older pieces of the store only to explain a refusal.
  const viewing = viewStore(task, goesBack && !lacksKey(task) ? named : { by: 'now' });
  const view = (): Promise<StoreView> => (goesBack && lacksKey(task) ? viewStore(task, named) : viewing);
  const newestCopy = async (): Promise<NewestCopy> =>
    await newestCopyIn(await viewing, task.store, (id, isForeign) =>
      planCommandFor({ ...input, allowForeign: input.allowForeign || isForeign }, id),
    );
  task.onProgress({ phase: 'collecting facts from all hosts' });
  try {
    const wanted = pointOfRequest(request, task.archive !== undefined);
    const reached = wanted && (await reachForPlan(task, input, { wanted, view }));
    const plan = await planOperation(task.planner, withSnapshot(input, reached), viewing, task.signal);
    // An operator who names an earlier point, or replaces a cluster that has writes, wants no newer data.
    const advised =
      goesBack || replacesWritesByFile(request, plan)
        ? plan
        : recommendCopy(plan, await newestCopy(), task.history.record.generations);
    return withPoint(advised, reached);
  } catch (error) {
    throw await withFetchAdvice(error, newestCopy);
  }
}

function replacesWritesByFile({ source }: PlanRequest, { measured }: RestorePlan): boolean {
  return source.from === 'file' && measured.quorum === 'alive' && (measured.newest?.revision ?? 0) > 1;
}

/**
 * Makes the snapshot for a plan, unless a guard would refuse any plan. Returns `undefined` if a plain
 * restore finds no snapshot at all: a plan for `latest` then says why.
 */
async function reachForPlan(
  task: SourceTask,
  input: PlanInput,
  { wanted, view }: Pick<PointRequest, 'wanted' | 'view'>,
): Promise<Reached | undefined> {
  await task.catchUp(task.signal);
  const { hosts } = await surveyBeforePlan(task.planner, input, task.signal);
  const isDefault = input.point === undefined;
  const wish = { wanted, mayBeForeign: !isDefault || input.allowForeign, mayCut: task.archive === undefined };
  const commandFor = planCommandFor.bind(undefined, input);
  try {
    const reached = await reachPoint(task, { ...wish, isDefault, hosts, view, commandFor });
    return isDefault ? { ...reached, point: { ...reached.point, isDefault } } : reached;
  } catch (error) {
    task.signal.throwIfAborted();
    if (!isDefault || asAgentError(error).code === 'SOURCE_UNREADABLE') throw error;
    // The attempt can have shown that a history ended, which changes the newest snapshot.
    const { latest } = await surveyBeforePlan(task.planner, input, task.signal);
    const warnings = [
      `The log cannot be used, so this is the newest snapshot: ${messageOf(error)}.`,
      ...memberAdvice(error, input, hosts),
    ];
    return latest && { ...latest, point: { ...describePoint(latest.manifest, wanted), isDefault, warnings } };
  }
}

/** After a difference, only the database of a member has what etcd really did. */
function memberAdvice(error: unknown, input: PlanInput, { assessment }: HostsBeforePlan): string[] {
  const log = assessment.newest?.logEnd;
  if (log === undefined || differenceIn(error) === undefined) return [];
  if (disputeOfMember(assessment.hosts, log) !== undefined) return [];
  const { agent } = log;
  const { options } = planCommandFor(input, 'latest');
  const command = planWith({
    ...options,
    '--snapshot': false,
    ...memberOptions(agent, 'the replay differs'),
  });
  return [
    `The member on ${agent} has the later writes. To restore its data, run \`${commandText(command)}\``,
  ];
}

function withSnapshot(input: PlanInput, reached: Reached | undefined): PlanInput {
  return reached === undefined ? input : { ...input, snapshot: { id: reached.manifest.id } };
}

function withPoint(
  plan: RestorePlan,
  { point, completeMs }: Partial<Reached> = {},
): ControlResult<'restore.plan'> {
  if (point === undefined) return plan;
  const { measured } = plan;
  const own = point.warnings.map((text) => text.slice(0, MAX_WARNING_LENGTH));
  const isUnknown = measured.lostRevisions === undefined && measured.lossUnknown !== LOSS_OF_ENDED;
  return {
    ...plan,
    measured: {
      ...measured,
      ...(isUnknown && completeMs !== undefined && { completeUntil: new Date(completeMs).toISOString() }),
      warnings: [...new Set([...own, ...measured.warnings])],
    },
    point,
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
      const given = task.given ?? (await openGiven(source.path, signal));
      if (given.file.segments !== undefined) requireSkippedCheck(request, 'a data directory');
      const options = { given, reason, isForPlan: true, onProgress };
      return { id: (await task.catalog.importFile(source.path, options, signal)).id };
    }
    case 'member':
      return { id: await copyMember(task, request, source.agent) };
  }
}

/** The options are checked before the copy, because the plan would reject the copy later. */
function requireSkippedCheck({ skipHashCheck, reason }: PlanRequest, what: string): void {
  if (!skipHashCheck || reason === undefined)
    throw new AgentError('SNAPSHOT_UNVERIFIED', `${what} has no hash to verify`);
}

async function copyMember(
  task: SourceTask,
  request: PlanRequest,
  named: string | undefined,
): Promise<string> {
  const { signal, onProgress } = task;
  requireSkippedCheck(request, 'the data of a member');
  const agent = named ?? (await findNewestMember(task.planner, request.without, signal));
  onProgress({ phase: `copying the data of ${agent}` });
  return (await task.planner.call(agent, 'member.copy', {}, { timeoutMs: COPY_TIMEOUT_MS, signal })).id;
}

/** Throws if a snapshot has a newer format. The plan would only say that no host has it. */
async function refuseNewerSnapshot({ catalog }: SourceTask, id: string): Promise<void> {
  // A snapshot directory that hangs must not prevent a plan.
  const unusable = await catalog.unusable().catch(() => []);
  const newer = unusable.find((entry) => entry.id === id && entry.state === 'newer');
  if (newer !== undefined) throw formatTooNew(id, newer.problem);
}
