import { formatRoughAge } from '../../base/age.ts';
import { formatBytes, formatCount, formatDuration } from '../../base/units.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import { isOver } from '../../health/assessment/current-operation.ts';
import { lossText } from '../../health/assessment/loss-text.ts';
import type { CopiedCommand } from './copy-command.ts';
import { element, icon } from './element.ts';
import { stepBlock } from './next-section.ts';
import { needsOperator, stepsOf } from './next-steps.ts';
import type { RemainingTime } from './remaining-time.ts';
import { stageTable } from './stage-table.ts';

/** A restore or an undo: the stages on each host until it is over, then the outcome. */
export function operationSection(
  view: OperationView,
  nowMs: number,
  remaining: RemainingTime,
  copied: CopiedCommand | undefined,
): Element[] {
  const { phase, undoes, failure } = view;
  const title = `${undoes === undefined ? 'Restore' : 'Undo'} ${outcomeOf(view)}`;
  return [
    // Until then, the title of the page says it.
    ...(isOver(view)
      ? [element('h2', {}, icon(phase === 'finished' && !lacksApiServer(view) ? 'ok' : 'warning'), title)]
      : []),
    factList(isOver(view) ? outcomeFacts(view, nowMs) : progressFacts(view, nowMs)),
    ...(failure === undefined ? [] : [causeText(failure)]),
    ...(isOver(view) ? [] : [stageTable(view, remaining)]),
    // Otherwise they stand at the top of the page.
    ...(needsOperator(view) ? [] : stepsOf(view).map((step) => stepBlock(step, copied))),
  ];
}

/** The agent keeps the message from the page, because it can contain keys. */
function causeText({ code }: NonNullable<OperationView['failure']>): Element {
  const details = element('code', {}, 'lifeboat restore status');
  return element('p', {}, `Cause: ${code}. For details, run `, details, '.');
}

function lacksApiServer({ hosts }: OperationView): boolean {
  return hosts.some((host) => (host.apiServerProblem ?? host.endpointProblem) !== undefined);
}

function outcomeOf(view: OperationView): string {
  const { phase, undoneBy } = view;
  if (phase === 'aborted') return 'aborted: nothing was changed';
  if (phase === 'rolled-back') return 'rolled back: the old data is in use again';
  if (phase === 'released') return 'continued without this host';
  if (undoneBy !== undefined) return 'finished, and was undone later';
  if (view.hosts.some(({ endpointProblem }) => endpointProblem !== undefined))
    return 'finished, but controlPlaneEndpoint did not answer';
  return lacksApiServer(view) ? 'finished, but a Kubernetes API server did not become ready' : 'finished';
}

type Fact = readonly [name: string, value: string | undefined];

function progressFacts({ startedAt, stoppedAt, downtimeMs, ...view }: OperationView, nowMs: number): Fact[] {
  const since = (time: string): string => formatDuration(Math.max(0, nowMs - Date.parse(time)));
  const untilNow = stoppedAt === undefined ? 'none yet' : since(stoppedAt);
  return [
    ['Running for', since(startedAt)],
    ['Downtime', downtimeMs === undefined ? untilNow : formatDuration(downtimeMs)],
    snapshotFact(view),
    ['Will lose', lossText(view)],
  ];
}

function outcomeFacts(view: OperationView, nowMs: number): Fact[] {
  const { startedAt, endedAt = startedAt, downtimeMs, apiDowntimeMs } = view;
  return [
    ['Ended', formatRoughAge(endedAt, nowMs)],
    ['Took', formatDuration(Math.max(0, Date.parse(endedAt) - Date.parse(startedAt)))],
    ['Downtime', downtimeMs === undefined ? undefined : formatDuration(downtimeMs)],
    ['API downtime', apiDowntimeMs === undefined ? undefined : formatDuration(apiDowntimeMs)],
    snapshotFact(view),
    ['Lost', view.phase === 'finished' ? lossText(view) : 'nothing'],
  ];
}

function snapshotFact({ snapshot }: Pick<OperationView, 'snapshot'>): Fact {
  if (snapshot === undefined) return ['Snapshot', undefined];
  return ['Snapshot', `revision ${formatCount(snapshot.revision)}, ${formatBytes(snapshot.sizeBytes)}`];
}

function factList(facts: readonly Fact[]): Element {
  return element(
    'dl',
    { class: 'facts' },
    ...facts.flatMap(([name, value]) =>
      value === undefined ? [] : [element('div', {}, element('dt', {}, name), element('dd', {}, value))],
    ),
  );
}
