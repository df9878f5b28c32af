import { formatDuration } from '../../base/text/units.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { Paint } from '../terminal/colour.ts';
import { formatAmount } from '../terminal/progress-line.ts';
import { formatTable, indent, lineWithText, messageLines } from '../terminal/table.ts';

const COLUMNS = [
  { header: 'AGENT' },
  { header: 'PHASE' },
  { header: 'STEP' },
  { header: 'BYTES', align: 'right' },
] as const;

/** Formats the current state of an operation, with one line for each host. */
export function operationBlock(view: OperationView, nowMs: number, paint: Paint): string[] {
  // Only the coordinator knows the phases of the hosts, and only until its agent restarts.
  const isKnown = view.hosts.some(({ phase, reachable }) => phase !== undefined || !reachable);
  const rows = view.hosts.map((host) => hostRow(host, paint));
  return [
    ...lineWithText(operationTitle(view, nowMs, paint), `coordinator ${view.coordinator ?? 'unknown'}`),
    ...(isKnown ? indent(formatTable(COLUMNS, rows)) : []),
    ...indent(
      view.hosts.flatMap((host) =>
        host.failure === undefined ? [] : messageLines(failureText(host.agent, host.failure), '    '),
      ),
    ),
    ...indent(view.gate.map((finding) => `check: ${finding}`)),
  ];
}

export function operationTitle(view: OperationView, nowMs: number, paint: Paint): string {
  const endMs = view.endedAt === undefined ? nowMs : Date.parse(view.endedAt);
  const ran = formatDuration(Math.max(0, endMs - Date.parse(view.startedAt)));
  return `${paint('bold', view.operation)}  ${paintPhase(view.phase, paint)}  ${ran}`;
}

/** Colours a phase by what it means for the cluster. */
function paintPhase(phase: OperationView['phase'], paint: Paint): string {
  if (phase === 'finished' || phase === 'accepted') return paint('green', phase);
  if (phase === 'stuck') return paint('red', phase);
  return phase === 'aborted' || phase === 'rolled-back' ? paint('yellow', phase) : paint('bold', phase);
}

function hostRow(host: OperationView['hosts'][number], paint: Paint): string[] {
  const phase = host.phase ?? '-';
  return [
    host.agent,
    host.reachable ? phase : `${phase} ${paint('yellow', '(unreachable)')}`,
    host.step ?? '',
    host.bytes === undefined ? '' : formatAmount(host.bytes, host.totalBytes),
  ];
}

function failureText(agent: string, failure: { readonly code: string; readonly message: string }): string {
  return `${agent}: ${failure.code}: ${failure.message}`;
}
