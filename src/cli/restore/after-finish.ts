import type { AgentStatus } from '../../formats/methods/control.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { commandText, parseCommand } from '../../formats/status/next-command.ts';
import type { StatusProblem } from '../../formats/status/problem.ts';
import type { Session } from '../session.ts';
import type { ShownOperation } from './operation-text.ts';

const REPAIR = commandText({
  name: 'status',
  options: { '--all': true },
  note: 'after the repair; shows whether etcd accepts writes',
});
const TAKE_OVER = commandText({
  name: 'snapshot take-over-store',
  note: 'if the old cluster is gone for good; until then, there are no new off-site copies',
});

/**
 * Adds what the new cluster still needs: a repair if it refuses writes, and the store after the
 * loss of all hosts. Ignores failed calls, because `lifeboat status` says the same.
 */
export async function withRemainingWork(
  session: Session,
  view: OperationView,
  options: { readonly signal?: AbortSignal } = {},
): Promise<ShownOperation> {
  if (view.phase !== 'finished') return view;
  const status = await session.call('status', {}, options).catch(() => undefined);
  if (status === undefined) return view;
  const { proof } = status;
  const shown = proof?.operation === view.operation ? { ...view, proof } : view;
  const all = await readProblems(session, status, options);
  const next = all.some(({ id }) => id === 'offsite-read-only') ? [TAKE_OVER, ...view.next] : view.next;
  const problems = all.filter(refusesWrites);
  if (problems.length === 0) return { ...shown, next };
  // The old data must stay until the new cluster works.
  return {
    ...shown,
    problems,
    next: [REPAIR, ...next.filter((line) => parseCommand(line)?.name !== 'restore clean')],
  };
}

/** Asks the other hosts only if this one sees a reason. */
async function readProblems(
  session: Session,
  { offsite, problems = [] }: AgentStatus,
  options: { readonly signal?: AbortSignal },
): Promise<StatusProblem[]> {
  const own = problems.filter(refusesWrites);
  const mayTakeOver = offsite?.isReadOnly === true && offsite.isReader !== true;
  if (own.length === 0 && !mayTakeOver) return [];
  const all = await session.call('cluster.status', {}, options).then(
    (cluster) => cluster.problems ?? [],
    () => own,
  );
  return mayTakeOver ? all : all.filter(refusesWrites);
}

function refusesWrites({ id }: StatusProblem): boolean {
  return ['alarm-nospace', 'alarm-corrupt', 'quota-full'].includes(id);
}
