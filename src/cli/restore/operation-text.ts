import { ERROR_CODES } from '../../base/errors/error-codes.ts';
import { formatBytes, formatCount, formatCounted, formatDuration } from '../../base/text/units.ts';
import type { RestoreProof } from '../../formats/log/restore-proof.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { StatusProblem } from '../../formats/status/problem.ts';
import { lossOfRestoreText } from '../../health/assessment/loss/loss-text.ts';
import { problemLines } from '../host/problem-text.ts';
import type { Paint } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { formatFields, indent, lineWithText, messageLines, type Field } from '../terminal/table.ts';
import { operationBlock, operationTitle } from './operation-block.ts';

/** `problems` say why the cluster of a finished operation refuses writes. */
export type ShownOperation = OperationView & {
  readonly problems?: readonly StatusProblem[];
  /** The comparison of the restored values with the log, if this host makes it. */
  readonly proof?: RestoreProof;
};

interface Style {
  readonly paint: Paint;
  readonly isVerbose: boolean;
}

/** Formats an operation with its outcome, the old data on each host, and the next commands. */
export function operationText(view: ShownOperation, nowMs: number, { paint, isVerbose }: Style): string[] {
  const block = operationBlock(view, nowMs, paint);
  const isShort = !isVerbose && isPlainSuccess(view);
  return [
    ...(isShort ? [operationTitle(view, nowMs, paint)] : block),
    ...indent(formatFields([...(isShort ? [dataField(view)] : detailFields(view)), ...outcomeFields(view)])),
    ...apiServerLines(view, paint),
    ...setAsideLines(view),
    ...repairLines(view, paint),
    ...(view.next.length === 0 ? [] : ['', 'Next:', ...indent(commandLines(view.next, paint))]),
  ];
}

/** Whether the table of the hosts would only repeat that all have finished. */
function isPlainSuccess({ phase, failure, forced, without, hosts }: OperationView): boolean {
  const isDone = (host: OperationView['hosts'][number]): boolean =>
    host.reachable && host.failure === undefined && (host.phase ?? phase) === phase;
  return phase === 'finished' && (failure ?? forced ?? without) === undefined && hosts.every(isDone);
}

/** Only the coordinator has compared the members. */
function dataField({ result, undoes, snapshot }: OperationView): Field {
  if (result === undefined) {
    const { revision = 0 } = undoes ?? snapshot ?? {};
    return ['restored', `the data of revision ${formatCount(revision)}`];
  }
  const keys = result.keyCount === undefined ? '' : `${formatCounted(result.keyCount, 'key')}, `;
  return ['serves', `${keys}revision ${formatCount(result.revision)}, equal on all members`];
}

function repairLines({ problems = [] }: ShownOperation, paint: Paint): string[] {
  if (problems.length === 0) return [];
  const heading = 'The data is restored, but the cluster refuses writes. Repair this first.';
  return ['', paint('red', heading), ...problemLines(problems, paint)];
}

function detailFields(view: OperationView): Field[] {
  const { failure, forced, result } = view;
  return [
    ['cause', failure === undefined ? undefined : messageLines(`${failure.code}: ${failure.message}`)],
    ['hint', hintOf(view)],
    ['forced', forcedText(forced)],
    ...sourceFields(view),
    ['revision', result === undefined ? undefined : revisionText(view, result.revision)],
    ['HashKV', result === undefined ? undefined : `${result.hashKv}, equal on all members`],
    ['keys', result?.keyCount === undefined ? undefined : formatCount(result.keyCount)],
  ];
}

function outcomeFields(view: ShownOperation): Field[] {
  const { downtimeMs, apiDowntimeMs, proof } = view;
  return [
    ['lost', lossOf(view)],
    ['checks', proof?.outcome === 'running' ? PROOF_RUNS : undefined],
    ['undone by', view.undoneBy],
    ...(view.hooks ?? []).map((hook) => ['command', messageLines(hookText(hook))] as const),
    ['downtime', downtimeMs === undefined ? undefined : formatDuration(downtimeMs)],
    [
      'API downtime',
      apiDowntimeMs === undefined
        ? undefined
        : `${formatDuration(apiDowntimeMs)}, until every Kubernetes API server was ready`,
    ],
  ];
}

const PROOF_RUNS = 'the agent now compares the values with the log; `lifeboat status` shows the result';

const API_PROBLEMS = [
  {
    field: 'apiServerProblem',
    heading: 'etcd works, but the Kubernetes API server did not become ready:',
    advice: 'Its log is in /var/log/pods/kube-system_kube-apiserver-*/ on that host.',
  },
  {
    field: 'endpointProblem',
    heading: 'etcd and the API server work, but controlPlaneEndpoint did not answer:',
    advice: 'An undo does not help. Check the name and the load balancer, or restart the pod of kube-vip.',
  },
] as const;

function apiServerLines({ hosts }: OperationView, paint: Paint): string[] {
  return API_PROBLEMS.flatMap(({ field, heading, advice }) => {
    const problems = hosts.flatMap(({ agent, [field]: problem }) =>
      problem === undefined ? [] : messageLines(`${agent}: ${problem}`, '  '),
    );
    return problems.length === 0 ? [] : ['', paint('red', heading), ...indent([...problems, advice])];
  });
}

/** Codes without a specific next step. */
const GENERAL_CODES: readonly string[] = ['RESTORE_ABORTED', 'RESTORE_STEP_FAILED'];

/** An aborted restore changed nothing, so the hint of its cause is the next step. */
function hintOf({ phase, failure }: OperationView): string | undefined {
  if (phase !== 'aborted' || failure === undefined || GENERAL_CODES.includes(failure.code)) return undefined;
  return Object.entries(ERROR_CODES).find(([code]) => code === failure.code)?.[1].hint;
}

function forcedText(order: OperationView['forced']): string | undefined {
  if (order === undefined) return undefined;
  const { outcome, without, reason = 'no reason was given' } = order;
  return `${outcome}, without ${without.join(', ')}: ${reason}`;
}

/** The source of the data, and the resulting cluster. */
function sourceFields({
  snapshot,
  undoes,
  result,
}: OperationView): (readonly [string, string | undefined])[] {
  if (undoes !== undefined)
    return [
      ['undoes', undoesText(undoes)],
      ['cluster', result?.clusterId],
    ];
  return [
    ['snapshot', snapshot?.id],
    ['size', snapshot === undefined ? undefined : formatBytes(snapshot.sizeBytes)],
    ['new cluster', result?.clusterId],
  ];
}

function undoesText({ operation, clusterId, revision }: NonNullable<OperationView['undoes']>): string {
  return `${operation}: returns to cluster ${clusterId} at revision ${formatCount(revision)}`;
}

function revisionText({ revisionBump }: OperationView, revision: number): string {
  const raised = revisionBump === undefined ? '' : `, increased by ${formatCount(revisionBump)}`;
  return `${formatCount(revision)}${raised}`;
}

const HOOK_STATES = { due: 'will run', running: 'is running', done: 'finished', failed: 'FAILED' } as const;

function hookText({ hook, after, state, reason }: NonNullable<OperationView['hooks']>[number]): string {
  const why = reason === undefined ? '' : `: ${reason}`;
  const when = after === undefined || after === 'finished' ? '' : ` (${after})`;
  return `restore.${hook}${when} ${HOOK_STATES[state]} on this host${why}`;
}

/** Only a finished restore loses data. */
function lossOf(view: OperationView): string | undefined {
  return view.phase === 'finished' || view.phase === 'accepted' ? lossOfRestoreText(view) : undefined;
}

/** Lists the old data with its exact paths. An operation never deletes it. */
function setAsideLines(view: OperationView): string[] {
  const hosts = view.hosts.filter((host) => (host.setAside ?? []).length > 0);
  if (hosts.length === 0) return [];
  return [
    '',
    'Old data, kept until you remove it:',
    ...indent(
      hosts.flatMap((host) => (host.setAside ?? []).flatMap((path) => lineWithText(host.agent, path))),
    ),
  ];
}
