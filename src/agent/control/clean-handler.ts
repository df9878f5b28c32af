import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { SetAside } from '../../etcd/data-directory/list-set-aside.ts';
import { directoriesOf } from '../../etcd/data-directory/paths.ts';
import type { ControlParams, ControlResult } from '../../formats/methods/control.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import { decideClean, type CleanChoice } from '../../recovery/restore/old-data/decide-clean.ts';
import { findSetAside, removeSetAside } from '../../recovery/restore/old-data/set-aside.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { voterOf } from '../parts/learner.ts';
import { agentStatus } from '../status/status.ts';

type Input = ControlParams<'restore.clean'>;
type Item = ControlResult<'restore.clean'>['items'][number];

const DAY_MS = 86_400_000;

/** Handles `lifeboat restore clean`. Removes set-aside data only if the operator confirmed exactly the same list. */
export function cleanHandler(parts: AgentParts): Pick<ControlHandlers, 'restore.clean'> {
  const cleanings = new OneAtATime();
  return {
    'restore.clean': async (input, { signal, onProgress }) => {
      onProgress({ phase: 'searching for set-aside data' });
      return await cleanings.run(() => clean(parts, input, signal));
    },
  };
}

async function clean(
  parts: AgentParts,
  input: Input,
  signal: AbortSignal,
): Promise<ControlResult<'restore.clean'>> {
  const { config, clock } = parts;
  const { operation, confirmed, olderThanMs = config.restore.keepSetAsideDays * DAY_MS } = input;
  if (confirmed !== undefined) {
    requireNoOperation(parts);
    await requireQuorum(parts, signal);
  }
  const directories = directoriesOf(config.etcd);
  const found = await findSetAside(directories, signal, parts.operations.known.releasedIds);
  const named = operation === undefined ? {} : { operation };
  const { generations } = parts.history.record;
  const choices = decideClean(found, { ...named, olderThanMs, nowMs: clock.now(), generations });
  if (confirmed === undefined) return { olderThanMs, items: itemsOf(choices, 'removable') };
  const removable = choices.flatMap(({ item, keepReason }) => (keepReason === undefined ? [item] : []));
  requireConfirmed(removable, confirmed);
  await remove(parts, removable, input.requestedBy);
  return { olderThanMs, items: itemsOf(choices, 'removed') };
}

/** An unfinished operation may need its set-aside data for a rollback. */
function requireNoOperation({ operations, joins, config }: AgentParts): void {
  const stuck = operations.views().find(({ phase }) => phase === 'stuck')?.operation;
  const unfinished = operations.boundBy ?? stuck ?? joins.unfinished?.plan.id;
  if (unfinished === undefined) return;
  throw new AgentError(
    'OPERATION_IN_PROGRESS',
    `operation ${unfinished} has not ended on ${config.agent.name}`,
  );
}

/** While the cluster does not work, the set-aside data can be its last copy. */
async function requireQuorum(parts: AgentParts, signal: AbortSignal): Promise<void> {
  const { agent, etcd } = await agentStatus(parts, signal);
  if (quorumOfMember(etcd) === 'yes') return;
  if (etcd.isLearner === true && (await voterOf(parts, signal)) !== undefined) return;
  const message = `${agent} cannot confirm that the cluster works, and this data can be its last copy`;
  throw new AgentError('MEMBER_NO_QUORUM', message);
}

function requireConfirmed(removable: readonly SetAside[], confirmed: readonly string[]): void {
  const paths = removable.map(({ path }) => path);
  const added = paths.filter((path) => !confirmed.includes(path));
  const missing = confirmed.filter((path) => !paths.includes(path));
  if (added.length + missing.length === 0) return;
  const changes = [
    ...added.map((path) => `${path} is new in the list`),
    ...missing.map((path) => `${path} is gone or must be kept`),
  ];
  throw new AgentError(
    'SET_ASIDE_CHANGED',
    `the list has changed since you confirmed it: ${changes.join(', ')}`,
  );
}

/**
 * Writes the intent to the audit log, then removes the data.
 *
 * @throws {AgentError} `AUDIT_UNWRITABLE`. Nothing was removed.
 */
async function remove(parts: AgentParts, removable: readonly SetAside[], requestedBy: string): Promise<void> {
  if (removable.length === 0) return;
  const { audit, log } = parts;
  const items = removable.map(({ path, operation, sizeBytes }) => ({ path, operation, sizeBytes }));
  const event = { event: 'set-aside-removal', items, requestedBy } as const;
  await audit.appendFirst({ ...event, stage: 'begun' });
  try {
    for (const { path, sizeBytes } of removable) {
      // An operation may have started in the meantime.
      requireNoOperation(parts);
      await removeSetAside(path);
      log.info({ path, sizeBytes, requestedBy }, 'removed set-aside data on request');
    }
  } catch (error) {
    await audit.append({ ...event, stage: 'failed', reason: messageOf(error).slice(0, 8192) });
    throw error;
  }
  await audit.append({ ...event, stage: 'done' });
}

function itemsOf(choices: readonly CleanChoice[], fate: 'removable' | 'removed'): Item[] {
  return choices.map(({ item: { sinceMs, ...item }, keepReason }) => ({
    ...item,
    since: new Date(sinceMs).toISOString(),
    ...(keepReason === undefined ? { fate } : { fate: 'kept', why: keepReason }),
  }));
}
