import { momentText } from '../../base/text/moment-text.ts';
import { formatCount, formatCounted, formatDuration } from '../../base/text/units.ts';
import { shownName } from '../../etcd/kubernetes/resources.ts';
import type { ChangesResult, HistoryGap } from '../../formats/log/changes.ts';
import { keyFields } from '../snapshot/choose/key-document.ts';
import type { Paint } from '../terminal/colour.ts';
import { verbatim } from '../terminal/printable.ts';
import { formatTable, indent } from '../terminal/table.ts';
import type { WriteActivity, ChangeCounts, PrefixCounts } from './count-activity.ts';
import type { Burst } from './find-bursts.ts';
import { LARGE_KEYS, MAX_LARGEST, type DeletionRun } from './find-deletions.ts';
import type { Write } from './group-writes.ts';
import { namespaceOf } from './way-back.ts';

export type Row = Write | { readonly gap: HistoryGap };

type Advised<T> = T & { readonly next: readonly string[] };

export interface Summary extends Omit<ChangesResult, 'restorable'>, WriteActivity {
  readonly isOverview: boolean;
  readonly bursts: readonly Advised<Burst>[];
  readonly sinceMs: number;
  readonly untilMs: number | undefined;
  readonly writes: number;
  readonly listed: number;
  readonly withoutTime: number;
  readonly gaps: number;
  /** The largest first. */
  readonly deletions: readonly Advised<DeletionRun>[];
  readonly etcdPrefix: string;
  readonly selectsObjects: boolean;
  /** The commands that bring the largest deletion back. */
  readonly next: readonly string[];
}

const NO_TIME = 'time unknown';
const TIME_COLUMNS = momentText(0).length;
const KIND_COLUMNS = 'DELETE'.length;
const MAX_KEY_COLUMNS = 200;

/** Formats rows one by one, so the first one decides the width of the columns. */
export class RowText {
  readonly #paint: Paint;
  #revisionColumns: number | undefined;

  constructor(paint: Paint) {
    this.#paint = paint;
  }

  linesOf(row: Row): string[] {
    const isFirst = this.#revisionColumns === undefined;
    const revision = 'gap' in row ? row.gap.lastRevision : row.revision;
    const columns = (this.#revisionColumns ??= Math.max('REVISION'.length, `${revision}`.length));
    const line = (time: string, number: string, kind: string, keys: string): string =>
      [time.padEnd(TIME_COLUMNS), number.padStart(columns), kind.padEnd(KIND_COLUMNS), keys].join('  ');
    const header = isFirst ? [line('TIME', 'REVISION', 'KIND', 'KEYS')] : [];
    if ('gap' in row) {
      const text = `gap: the writes of ${revisionsText(row.gap)} are unknown`;
      return [...header, this.#paint('yellow', text)];
    }
    if (row.endsLease)
      return [...header, line(timeText(row.atMs), `${revision}`, 'lease', `ended, with ${keysText(row)}`)];
    const isLarge = row.deleteCount >= LARGE_KEYS;
    const kind = isLarge ? kindOf(row).toUpperCase() : kindOf(row);
    const text = line(timeText(row.atMs), `${revision}`, kind, keysText(row));
    return [...header, isLarge ? this.#paint('red', text) : text];
  }
}

export function rowDocument(row: Row): object {
  if ('gap' in row) return { kind: 'gap', ...row.gap };
  const { revision, atMs, putCount, deleteCount, firstKeys } = row;
  const keys = firstKeys.map((key) => keyFields(Buffer.from(key, 'latin1')));
  return {
    kind: kindOf(row),
    ...timeField('time', atMs),
    revision,
    putCount,
    deleteCount,
    firstKeys: keys,
    endsLease: row.endsLease,
  };
}

export function summaryDocument(summary: Summary): object {
  const { sinceMs, untilMs, writes, listed, withoutTime, gaps, followsLog, problems, next } = summary;
  const deletions = summary.deletions.map((run) => ({
    ...timeField('time', run.atMs),
    firstRevision: run.firstRevision,
    lastRevision: run.lastRevision,
    keyCount: run.keyCount,
    prefix: shownName(run.prefix),
    namespace: run.namespace && shownName(run.namespace),
    next: run.next,
  }));
  const bursts = summary.bursts.map(({ atMs, lastMs: _, ...burst }) => ({
    ...timeField('time', atMs),
    ...burst,
    prefix: shownName(burst.prefix),
  }));
  const prefixes = summary.prefixes.map(({ lastMs, ...counts }) => ({
    ...counts,
    prefix: shownName(counts.prefix),
    ...timeField('lastTime', lastMs),
  }));
  const times = { ...timeField('since', sinceMs), ...timeField('until', untilMs) };
  return {
    kind: 'summary',
    ...times,
    writes,
    listed,
    withoutTime,
    gaps,
    deletions,
    bursts,
    prefixes,
    followsLog,
    problems,
    next,
  };
}

/** What the list lacks, and why. */
export function notesOf(summary: Summary): string[] {
  const { problems, followsLog, withoutTime, gaps, writes, selectsObjects, etcdPrefix } = summary;
  const notes: readonly (readonly [applies: boolean, text: string])[] = [
    [gaps > 0, 'A gap has revisions that etcd compacted, and that neither a snapshot nor the log has.'],
    [withoutTime > 0, 'A write without a time can be outside of --since and --until.'],
    [withoutTime > 0 && followsLog, 'It is older than the log, or no agent read it while the member ran.'],
    [
      !followsLog,
      'The log is off on this host. For times and all writes, add `log: {}` to the section `snapshots` on each host, ' +
        'and run `systemctl reload lifeboat.service`.',
    ],
    [
      selectsObjects && writes === 0,
      `No object under ${shownName(etcdPrefix)} matches. Check the names, and --etcd-prefix.`,
    ],
  ];
  return [
    ...problems.map((problem) => `warning: ${problem}`),
    ...notes.filter(([applies]) => applies).map(([, text]) => text),
  ];
}

const BARS = ' ▁▂▃▄▅▆▇█';

/** The chart and the busiest prefixes, which a terminal shows above the writes. */
export function overviewLines({ chart, prefixes }: Summary, paint: Paint): string[] {
  if (prefixes.length === 0) return [];
  if (chart === undefined) return [...prefixLines(prefixes), ''];
  const line = (title: string, field: keyof ChangeCounts): string => {
    const most = Math.max(...chart.columns.map((column) => column[field]));
    const bars = chart.columns.map((column) =>
      BARS.charAt(Math.ceil(((BARS.length - 1) * column[field]) / (most || 1))),
    );
    return `${title} |${bars.join('')}| ${most === 0 ? 'none' : `up to ${formatCount(most)}`}`;
  };
  return [
    paint('bold', `Keys in each ${formatDuration(chart.columnMs)}, from ${momentText(chart.fromMs)}`),
    ...verbatim([line('written', 'putCount'), line('deleted', 'deleteCount')]),
    '',
    ...prefixLines(prefixes),
    '',
  ];
}

function prefixLines(prefixes: readonly PrefixCounts[]): string[] {
  const columns = [
    { header: 'BUSIEST PREFIXES' },
    { header: 'WRITTEN', align: 'right' },
    { header: 'DELETED', align: 'right' },
    { header: 'LAST' },
  ] as const;
  return formatTable(
    columns,
    prefixes.map(({ prefix, putCount, deleteCount, lastMs }) => [
      `${shortKey(prefix)}*`,
      formatCount(putCount),
      formatCount(deleteCount),
      timeText(lastMs),
    ]),
  );
}

export function summaryLines(summary: Summary, paint: Paint): string[] {
  const { listed, gaps, prefixes, bursts, isOverview } = summary;
  return [
    ...(listed + gaps > 0 ? [''] : []),
    ...(isOverview || prefixes.length === 0 ? [] : [...prefixLines(prefixes), '']),
    totalText(summary),
    ...bursts.flatMap(({ atMs, putCount, prefix, next }) => [
      `${paint('yellow', 'Burst')} at ${timeText(atMs)}: ${formatCount(putCount)} puts, ${shortKey(prefix)}*. To compare:`,
      ...indent(next),
    ]),
    ...deletionLines(summary, paint),
  ];
}

/** The largest comes last, where the output ends. */
function deletionLines({ deletions, bursts, etcdPrefix }: Summary, paint: Paint): string[] {
  const large = deletions.filter(({ keyCount }) => keyCount >= LARGE_KEYS);
  // The command for a small deletion within a burst would look like the repair of all of it.
  const isInBurst = ({ firstRevision: at, prefix }: DeletionRun): boolean =>
    bursts.some(
      (burst) => burst.firstRevision <= at && at < burst.lastRevision && prefix.startsWith(burst.prefix),
    );
  if (large.length === 0)
    return deletions
      .slice(0, 1)
      .filter((run) => !isInBurst(run))
      .flatMap((run) => [
        `To bring back the ${formatCounted(run.keyCount, 'key')} deleted in ${revisionsText(run)}:`,
        ...indent(run.next),
      ]);
  return [
    ...(large.length < MAX_LARGEST
      ? []
      : [`These are the ${MAX_LARGEST} largest deletions. For others, use --prefix or --since.`]),
    ...large
      .toReversed()
      .flatMap((run) => [
        `${paint('red', 'Large deletion')} at ${timeText(run.atMs)}: ${formatCount(run.keyCount)} keys, ${placeText(run, etcdPrefix)}. To bring them back:`,
        ...indent(run.next),
      ]),
  ];
}

function totalText({ fromMs, untilMs, writes, listed, gaps, isOverview }: Summary): string {
  const until = untilMs === undefined ? '' : ` until ${secondText(untilMs)}`;
  const count = `${gaps > 0 ? 'At least ' : ''}${formatCounted(writes, 'write')}`;
  const shown =
    listed < writes
      ? `; the list has the newest ${formatCount(listed)}${isOverview ? ' (see --all)' : ''}`
      : '';
  return `${count} since ${secondText(fromMs)}${until}${shown}.`;
}

function placeText(run: DeletionRun, etcdPrefix: string): string {
  const namespace = namespaceOf(run, etcdPrefix);
  if (namespace === undefined) return `${shortKey(run.prefix)}*`;
  return `${run.isTermination ? 'the whole' : 'in'} namespace ${shownName(namespace)}`;
}

function kindOf({ putCount, deleteCount }: Write): 'put' | 'delete' | 'mixed' {
  if (deleteCount === 0) return 'put';
  return putCount === 0 ? 'delete' : 'mixed';
}

function keysText({ putCount, deleteCount, firstKeys }: Write): string {
  const count = putCount + deleteCount;
  const keys = [...firstKeys.map(shortKey), ...(count > firstKeys.length ? ['…'] : [])].join(', ');
  if (count === 1) return keys;
  const deleted = putCount > 0 && deleteCount > 0 ? `, ${formatCount(deleteCount)} deleted` : '';
  return `${formatCount(count)} keys${deleted}: ${keys}`;
}

function shortKey(key: string): string {
  const text = shownName(key);
  return text.length > MAX_KEY_COLUMNS ? `${text.slice(0, MAX_KEY_COLUMNS)}…` : text;
}

function revisionsText({ firstRevision, lastRevision }: HistoryGap): string {
  return firstRevision === lastRevision
    ? `revision ${firstRevision}`
    : `revisions ${firstRevision} to ${lastRevision}`;
}

function timeText(atMs: number | undefined): string {
  return atMs === undefined ? NO_TIME : momentText(atMs);
}

function secondText(timeMs: number): string {
  return momentText(timeMs - (timeMs % 1000));
}

function timeField(name: string, timeMs: number | undefined): object {
  return timeMs === undefined ? {} : { [name]: new Date(timeMs).toISOString() };
}
