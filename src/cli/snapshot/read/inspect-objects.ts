import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatBytes, formatCount } from '../../../base/text/units.ts';
import type { PageFile } from '../../../etcd/bbolt/page-file.ts';
import { countObjects, type ObjectCounts } from '../../../etcd/kubernetes/count-objects.ts';
import { findPrefixes, PAGES_SEARCHED } from '../../../etcd/kubernetes/find-prefixes.ts';
import { shownName } from '../../../etcd/kubernetes/resources.ts';
import { formatTable, type Column } from '../../terminal/table.ts';

const ROWS_SHOWN = 50;

export interface ObjectsInput {
  readonly etcdPrefix: string | undefined;
  readonly scratchDirectory: string;
}

/** Both are absent if the snapshot is not from Kubernetes. */
export interface InspectedObjects {
  readonly kubernetes?: ObjectCounts;
  /** Why the objects were not counted. The snapshot can be sound. */
  readonly kubernetesProblem?: string;
}

export async function inspectObjects(
  file: PageFile,
  { etcdPrefix, scratchDirectory }: ObjectsInput,
  signal: AbortSignal,
): Promise<InspectedObjects> {
  const prefixes = etcdPrefix === undefined ? await findPrefixes(file, PAGES_SEARCHED, signal) : [etcdPrefix];
  const [prefix] = prefixes;
  if (prefix === undefined) return {};
  if (prefixes.length > 1) {
    return { kubernetesProblem: `choose one of ${prefixes.map(shownName).join(', ')} with --etcd-prefix` };
  }
  try {
    return { kubernetes: await countObjects(file, { prefix, scratchDirectory }, signal) };
  } catch (error) {
    // A full or read-only scratch directory must not hide the result of the verification.
    if (!(error instanceof AgentError)) throw error;
    return { kubernetesProblem: error.message };
  }
}

const SUMS = [
  { header: 'OBJECTS', align: 'right' },
  { header: 'SIZE', align: 'right' },
] as const;

export function objectLines({ kubernetes, kubernetesProblem }: InspectedObjects): string[] {
  if (kubernetesProblem !== undefined) return ['', `Kubernetes: objects not counted: ${kubernetesProblem}`];
  if (kubernetes === undefined) return [];
  const { etcdPrefix, objects, clusterScoped, kinds, namespaces, isComplete } = kubernetes;
  const kindRows = kinds.map(({ resource, kind = resource, encrypted, ...sum }) => [
    // Groups can have kinds of the same name.
    kinds.some((other) => other.kind === kind && other.resource !== resource) ? resource : kind,
    ...sumCells(sum),
    encrypted === 0 ? '' : `${formatCount(encrypted)} encrypted`,
  ]);
  const namespaceRows = namespaces.map(({ namespace, ...sum }) => [namespace, ...sumCells(sum)]);
  return [
    '',
    `Kubernetes: ${formatCount(objects)} objects under ${etcdPrefix}, ${formatCount(clusterScoped)} without a namespace`,
    ...tableLines([{ header: 'KIND' }, ...SUMS, { header: '' }], kindRows),
    ...tableLines([{ header: 'NAMESPACE' }, ...SUMS], namespaceRows),
    ...(isComplete ? [] : ['too many kinds or namespaces: the lists are not complete']),
  ];
}

function sumCells({
  objects,
  valueBytes,
}: {
  readonly objects: number;
  readonly valueBytes: number;
}): string[] {
  return [formatCount(objects), formatBytes(valueBytes)];
}

function tableLines(columns: readonly Column[], rows: readonly (readonly string[])[]): string[] {
  if (rows.length === 0) return [];
  const more = rows.length - ROWS_SHOWN;
  return [
    '',
    ...formatTable(columns, rows.slice(0, ROWS_SHOWN)),
    ...(more > 0 ? [`… and ${formatCount(more)} more (-o json lists them)`] : []),
  ];
}
