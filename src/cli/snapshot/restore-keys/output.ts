import { once } from 'node:events';
import type { AgentError } from '../../../base/errors/agent-error.ts';
import { formatBytes, formatCount, formatCounted } from '../../../base/text/units.ts';
import type { Deletion } from '../../../etcd/mvcc/changes/find-deletions.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';
import type { RunningCluster, Comparability } from '../../../recovery/keys/compare-history.ts';
import type { KeyPlan, RestoreKeysPlan } from '../../../recovery/keys/plan-restore-keys.ts';
import type { Selection } from '../../../recovery/keys/selection.ts';
import type { SkippedKey, WriteReport } from '../../../recovery/keys/write-planned.ts';
import type { Session } from '../../session.ts';
import type { Paint } from '../../terminal/colour.ts';
import { printableLines } from '../../terminal/printable.ts';
import { formatFields, formatTable, indent } from '../../terminal/table.ts';
import { keyFields } from '../choose/key-document.ts';

/** Receives the plan and the result of `snapshot restore-keys`. */
export interface RestoreKeysOutput {
  /** Called in key order. The caller awaits it, so that a slow reader does not fill the memory. */
  readonly key: (key: KeyPlan) => Promise<void>;
  readonly plan: (plan: RestoreKeysPlan) => void;
  readonly leftAlone: (key: SkippedKey) => void;
  /** Called when the audit log of this host could not record the command. */
  readonly unaudited: (problem: AgentError) => void;
  readonly report: (report: WriteReport, newerCount: number | undefined) => void;
}

export function openRestoreKeysOutput(session: Session, heading: RestoreKeysHeading): RestoreKeysOutput {
  return session.isJson ? jsonOutput(session, heading) : textOutput(session, heading);
}

/** Keeps the counts on the screen. */
const KEYS_SHOWN = 20;

function textOutput(session: Session, heading: RestoreKeysHeading): RestoreKeysOutput {
  const toWrite: KeyPlan[] = [];
  const toDelete: KeyPlan[] = [];
  const conflicts: KeyPlan[] = [];
  const leftAlone: SkippedKey[] = [];
  let leasedCount = 0;
  return {
    key: (key) => {
      const { kind } = key.decision;
      if (kind === 'create' && toWrite.length < KEYS_SHOWN) toWrite.push(key);
      if (kind === 'delete' && toDelete.length < KEYS_SHOWN) toDelete.push(key);
      if ((kind === 'conflict' || kind === 'overwrite') && conflicts.length < KEYS_SHOWN) conflicts.push(key);
      return Promise.resolve();
    },
    plan: (plan) => {
      if (heading.input.exact !== undefined) leasedCount = plan.counts.leased;
      session.print(plan, (made, paint) =>
        planLines({ heading, plan: made, toWrite, toDelete, conflicts }, paint),
      );
    },
    leftAlone: (key) => {
      if (leftAlone.length < KEYS_SHOWN) leftAlone.push(key);
    },
    unaudited: ({ message }) => {
      session.note([`warning: the audit log of this host does not record this command: ${message}`]);
    },
    report: (report, newerCount = 0) => {
      const newer = `Not deleted: ${formatCounted(newerCount, 'key')} that only the cluster has (see --exact).`;
      const way =
        heading.input.exact === undefined
          ? 'run the command again to continue'
          : 'continue with the command above';
      session.print(report, (made, paint) => [
        ...reportLines(made, { leftAlone, way }, paint),
        ...(newerCount > 0 ? [newer] : []),
        ...(leasedCount > 0 ? [`Not touched: ${formatCounted(leasedCount, 'key')} with a lease.`] : []),
      ]);
    },
  };
}

/** Prints one line for each key to change, one for the plan, one for each skipped key, and a summary. */
function jsonOutput(session: Session, heading: RestoreKeysHeading): RestoreKeysOutput {
  const { terminal, stdoutGone } = session.surroundings;
  return {
    key: async (key) => {
      if (key.decision.kind === 'unchanged') return;
      const isRoom = terminal.stdout.write(printableLines([JSON.stringify(keyDocument(key))]));
      if (!isRoom) await once(terminal.stdout, 'drain', { signal: stdoutGone });
    },
    plan: (plan) => {
      session.printJson(planDocument(heading, plan));
    },
    leftAlone: (key) => {
      session.printJson(leftAloneDocument(key));
    },
    unaudited: ({ code, message }) => {
      session.printJson({ kind: 'unaudited', code, message });
    },
    report: ({ failure: _, ...counts }, newerCount) => {
      session.printJson({ kind: 'summary', ...counts, newerCount });
    },
  };
}

function keyDocument({ key, modRevision, valueSizeBytes, decision }: KeyPlan): object {
  const { kind, ...cluster } = decision;
  return {
    kind,
    ...keyFields(key),
    valueSizeBytes,
    [kind === 'delete' ? 'clusterRevision' : 'snapshotRevision']: modRevision,
    ...('modRevision' in cluster ? { clusterRevision: cluster.modRevision, newer: cluster.newer } : {}),
  };
}

function planDocument(
  { input, snapshot, cluster, lineage }: RestoreKeysHeading,
  plan: RestoreKeysPlan,
): object {
  const { counts, leaseless, valueBytes } = plan;
  const { deletion } = snapshot;
  return {
    kind: 'plan',
    snapshot: snapshot.name,
    revision: snapshot.revision,
    ...(deletion && { deletion: { ...deletion, sampleKeys: undefined } }),
    problems: snapshot.problems,
    clusterId: cluster.clusterId,
    endpoint: cluster.endpoint,
    ...lineage,
    ...counts,
    newerCount: plan.newerCount,
    leaseless,
    valueBytes,
    dryRun: input.dryRun,
  };
}

function leftAloneDocument(left: SkippedKey): object {
  const { key, reason, ...rest } = left;
  return { kind: reason, ...keyFields(key), ...rest };
}

/** The snapshot, the cluster, and how their histories relate. */
interface RestoreKeysHeading {
  readonly input: {
    readonly selection: Selection;
    readonly namespace: { readonly name: string } | undefined;
    readonly exact: object | undefined;
    readonly insteadOf?: string | undefined;
    readonly beforeDeletion: boolean;
    readonly dryRun: boolean;
  };
  readonly snapshot: {
    readonly name: string;
    readonly revision: number;
    readonly deletion: Deletion | undefined;
    readonly problems: readonly string[];
  };
  readonly cluster: RunningCluster & { readonly endpoint: string };
  readonly lineage: Comparability;
}

interface RestoreKeysView {
  readonly heading: RestoreKeysHeading;
  readonly plan: RestoreKeysPlan;
  /** The first keys, in key order. */
  readonly toWrite: readonly KeyPlan[];
  readonly toDelete: readonly KeyPlan[];
  readonly conflicts: readonly KeyPlan[];
}

function planLines(view: RestoreKeysView, paint: Paint): string[] {
  const { heading, plan } = view;
  const { counts } = plan;
  return [
    ...headingLines(heading, paint),
    ...indent(
      formatFields(countFields(plan, (heading.input.exact ?? heading.input.insteadOf) !== undefined)),
    ),
    ...keyLines(view.toWrite, counts.create, ['CREATE', 'MOD REVISION']),
    ...conflictLines(view.conflicts, counts.conflict + counts.overwrite, paint),
    ...keyLines(view.toDelete, counts.delete, ['DELETE', 'MOD REVISION']),
  ];
}

function headingLines({ input, snapshot, cluster, lineage }: RestoreKeysHeading, paint: Paint): string[] {
  const { beforeDeletion, dryRun } = input;
  const problems = snapshot.problems.map((problem) =>
    paint('red', `  ! the snapshot is damaged: ${problem}`),
  );
  const strange = lineage.comparable
    ? []
    : [paint('yellow', `  ! cannot compare the revisions of the snapshot and the cluster: ${lineage.why}`)];
  return [
    `Restore keys from ${snapshot.name}${dryRun ? ' (dry run)' : ''}`,
    ...indent(
      formatFields([
        [
          'revision',
          `${formatCount(snapshot.revision)}${beforeDeletion ? deletionText(snapshot.deletion) : ''}`,
        ],
        ['cluster', `${cluster.clusterId} at ${cluster.endpoint}, revision ${formatCount(cluster.revision)}`],
        ['selected', input.namespace ? `namespace ${input.namespace.name}` : chosenText(input.selection)],
        ['only if', input.insteadOf && `it differs in ${input.insteadOf}, and has no write since then`],
      ]),
    ),
    ...problems,
    ...strange,
    '',
  ];
}

function deletionText(deletion: Deletion | undefined): string {
  if (deletion === undefined) return ', the newest: the deletion is not in this snapshot';
  const { keyCount, firstRevision, lastRevision } = deletion;
  const until =
    lastRevision === firstRevision ? '' : `, which ended at revision ${formatCount(lastRevision)}`;
  return `, before the deletion of ${formatCount(keyCount)} ${keyCount === 1 ? 'key' : 'keys'}${until}`;
}

function chosenText({ keys, prefixes }: Selection): string {
  if (prefixes.some((prefix) => prefix.length === 0)) return 'every key';
  const below = prefixes.map((prefix) => `prefix ${keyText(prefix)}`);
  const named = keys.length > 5 ? [`${keys.length} keys`] : keys.map((key) => `key ${keyText(key)}`);
  return [...below, ...named].join(', ');
}

function countFields(
  { counts, leaseless, valueBytes, newerCount = 0 }: RestoreKeysPlan,
  isExact: boolean,
): (readonly [string, string | undefined])[] {
  const { create, overwrite, conflict, present, unchanged, leased } = counts;
  const ifAny = (count: number, text: string): string | undefined =>
    count === 0 ? undefined : `${formatCount(count)}${text}`;
  return [
    ['create', ifAny(create, ' missing in the cluster')],
    ['overwrite', ifAny(overwrite, ' with another value in the cluster')],
    ['delete', ifAny(counts.delete, ' only in the cluster')],
    ['newer', ifAny(newerCount, ' only in the cluster: they stay')],
    ['conflict', ifAny(conflict, ' with another value in the cluster')],
    ['present', ifAny(present, ' with another value in the cluster: skipped')],
    ['unchanged', ifAny(unchanged, ' with the same value: skipped')],
    ['leased', ifAny(leased, ` with a lease: skipped${isExact ? '' : ' (see --leased)'}`)],
    ['without lease', ifAny(leaseless, ' had a lease: they will never expire')],
    ['to write', formatBytes(valueBytes)],
  ];
}

function keyLines(
  keys: readonly KeyPlan[],
  count: number,
  [action, side]: readonly [string, string],
): string[] {
  if (count === 0) return [];
  const columns = [
    { header: action },
    { header: side, align: 'right' },
    { header: 'SIZE', align: 'right' },
  ] as const;
  const rows = keys.map(({ key, modRevision, valueSizeBytes }) => [
    keyText(key),
    formatCount(modRevision),
    formatBytes(valueSizeBytes),
  ]);
  return ['', ...indent([...formatTable(columns, rows), ...moreLine(count - keys.length)])];
}

const NEWER = {
  cluster: 'cluster',
  snapshot: 'snapshot',
  unknown: 'unknown',
} as const;

function conflictLines(keys: readonly KeyPlan[], count: number, paint: Paint): string[] {
  const rows = keys.flatMap(({ key, modRevision, decision }) => {
    if (decision.kind !== 'conflict' && decision.kind !== 'overwrite') return [];
    return [
      [keyText(key), formatCount(modRevision), formatCount(decision.modRevision), NEWER[decision.newer]],
    ];
  });
  const [first] = keys;
  if (first === undefined) return [];
  const isRefused = first.decision.kind === 'conflict';
  const columns = [
    { header: isRefused ? 'CONFLICT' : 'OVERWRITE' },
    { header: 'SNAPSHOT', align: 'right' },
    { header: 'CLUSTER', align: 'right' },
    { header: 'NEWER' },
  ] as const;
  const [header = '', ...lines] = formatTable(columns, rows);
  return [
    '',
    ...indent([paint(isRefused ? 'red' : 'yellow', header), ...lines, ...moreLine(count - keys.length)]),
  ];
}

function reportLines(
  report: WriteReport,
  { leftAlone, way }: { readonly leftAlone: readonly SkippedKey[]; readonly way: string },
  paint: Paint,
): string[] {
  const { written, writtenBytes, unchanged, overtaken, tooLarge, uncertain, remaining, revision } = report;
  if (written + report.deleted + unchanged + overtaken + tooLarge + uncertain + remaining === 0) {
    return ['', 'Nothing to write.'];
  }
  const at = revision === undefined ? '' : `, revision ${formatCount(revision)}`;
  const ifAny = (count: number, text: string): string[] =>
    count === 0 ? [] : [`${formatCount(count)} ${text}`];
  return [
    '',
    `restored ${formatCount(written)} ${written === 1 ? 'key' : 'keys'}, ${formatBytes(writtenBytes)}${at}`,
    ...indent([
      ...ifAny(report.deleted, 'deleted'),
      ...ifAny(unchanged, 'already had the same value'),
      ...ifAny(uncertain, 'unknown: etcd did not confirm the write'),
      ...ifAny(remaining, `not written yet: ${way}`),
      ...leftAlone.map((left) => paint('red', leftAloneLine(left))),
      ...moreLine(overtaken + tooLarge - leftAlone.length),
    ]),
  ];
}

function leftAloneLine(left: SkippedKey): string {
  const key = keyText(left.key);
  if (left.reason === 'too-large')
    return `${key}: skipped, ${formatBytes(left.valueSizeBytes)} exceeds the limit of etcd`;
  const now =
    left.found.kind === 'absent' ? 'deleted' : `written at revision ${formatCount(left.found.modRevision)}`;
  return `${key}: skipped, another client changed it (${now})`;
}

function moreLine(count: number): string[] {
  return count > 0 ? [`… and ${formatCount(count)} more`] : [];
}
