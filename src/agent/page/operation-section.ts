import { formatRoughAge } from '../../base/text/age.ts';
import { formatBytes, formatCount, formatDuration } from '../../base/text/units.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { lossOfRestoreText } from '../../health/assessment/loss/loss-text.ts';
import { isOver } from '../../health/assessment/overview/current-operation.ts';
import type { CopiedCommand } from './copy-command.ts';
import { element, icon } from './element.ts';
import { stepBlock } from './next-section.ts';
import { needsOperator, stepsOf } from './next-steps.ts';
import { stageStates, trackOf, type StageState, type Track } from './operation-stages.ts';
import type { RemainingTime } from './remaining-time.ts';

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
    ['Will lose', lossOfRestoreText(view)],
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
    ['Lost', view.phase === 'finished' ? lossOfRestoreText(view) : 'nothing'],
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

type HostView = OperationView['hosts'][number];

/** How far each host is in each stage of an operation. The roles keep it a table on phones, where it has another form. */
function stageTable(view: OperationView, remaining: RemainingTime): Element {
  const track = trackOf(view);
  const heads = ['Host', ...track.stages, 'Now'].map((text) =>
    element('span', { role: 'columnheader' }, text),
  );
  return element(
    'div',
    { class: `stages stages-${track.stages.length}`, role: 'table', 'aria-label': 'Progress' },
    element('div', { role: 'row', class: 'heads' }, ...heads),
    ...view.hosts.map((host) => hostRow(host, track, remaining.of(host))),
  );
}

function hostRow(host: HostView, track: Track, leftMs: number | undefined): Element {
  return element(
    'div',
    { role: 'row' },
    element('span', { role: 'rowheader' }, host.agent),
    ...stageStates(track, host).map((state) => stageCell(state, host)),
    element('span', { role: 'cell', class: 'now' }, activityOf(host, leftMs)),
  );
}

/** The bar of a transfer shows how far it is. */
function stageCell(state: StageState, { bytes, totalBytes }: HostView): Element {
  const bar =
    state === 'active' && bytes !== undefined && totalBytes !== undefined
      ? element('progress', { value: String(bytes), max: String(totalBytes), 'aria-hidden': 'true' })
      : undefined;
  const word = element('span', { class: 'spoken' }, state);
  return element('span', { role: 'cell', class: `stage ${state}` }, word, bar);
}

/** For example `fetch snapshot, 120 MiB of 1.0 GiB, 12 s left`. */
function activityOf(host: HostView, leftMs: number | undefined): string {
  const { reachable, failure, step, phase, bytes, totalBytes } = host;
  const total = totalBytes === undefined ? '' : ` of ${formatBytes(totalBytes)}`;
  return [
    ...(reachable ? [] : ['no connection']),
    failure?.code ?? (step ?? phase ?? 'waiting').replaceAll('-', ' '),
    ...(bytes === undefined ? [] : [`${formatBytes(bytes)}${total}`]),
    ...(leftMs === undefined ? [] : [`${formatDuration(leftMs)} left`]),
  ].join(', ');
}
