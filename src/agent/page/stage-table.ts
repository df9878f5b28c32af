import { formatBytes, formatDuration } from '../../base/units.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import { element } from './element.ts';
import { stageStates, trackOf, type StageState, type Track } from './operation-stages.ts';
import type { RemainingTime } from './remaining-time.ts';

type HostView = OperationView['hosts'][number];

/** How far each host is in each stage of an operation. The roles keep it a table on phones, where it has another form. */
export function stageTable(view: OperationView, remaining: RemainingTime): Element {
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
