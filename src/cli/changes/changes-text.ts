import { momentText } from '../../base/moment-text.ts';
import { formatCount, formatCounted } from '../../base/units.ts';
import { shownName } from '../../etcd/kubernetes/resources.ts';
import type { ChangesResult, HistoryGap } from '../../formats/changes.ts';
import { keyFields } from '../snapshot/key-document.ts';
import type { Paint } from '../terminal/colour.ts';
import { formatTable, indent } from '../terminal/table.ts';
import { LARGE_KEYS, type DeletionRun } from './find-deletions.ts';
import type { Write } from './group-writes.ts';
import { namespaceOf } from './way-back.ts';

export type Row = Write | { readonly gap: HistoryGap };

export interface Summary extends Omit<ChangesResult, 'restorable'> {
  readonly sinceMs: number;
  readonly untilMs: number | undefined;
  readonly writes: number;
  readonly listed: number;
  readonly withoutTime: number;
  readonly gaps: number;
  /** The largest first. */
  readonly deletions: readonly DeletionRun[];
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
  return { kind: kindOf(row), ...timeField('time', atMs), revision, putCount, deleteCount, firstKeys: keys };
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

export function summaryLines(summary: Summary, paint: Paint): string[] {
  const { deletions, etcdPrefix, next, listed, gaps } = summary;
  const [largest] = deletions;
  const total = [...(listed + gaps > 0 ? [''] : []), totalText(summary)];
  if (largest === undefined) return total;
  const large = deletions.filter(({ keyCount }) => keyCount >= LARGE_KEYS);
  const rows = large.map((run) => [
    timeText(run.atMs),
    revisionsText(run),
    `${formatCount(run.keyCount)} keys`,
    placeText(run, etcdPrefix),
  ]);
  const columns = [{ header: '' }, { header: '' }, { header: '', align: 'right' }, { header: '' }] as const;
  const table = indent(formatTable(columns, rows).slice(1));
  const what =
    large.length > 0 ? 'the largest deletion' : `the ${formatCounted(largest.keyCount, 'key')} deleted in`;
  return [
    ...total,
    ...(large.length > 0 ? [paint('red', 'Large deletions:'), ...table] : []),
    `To bring back ${what}${large.length > 0 ? '' : ` ${revisionsText(largest)}`}:`,
    ...indent(next),
  ];
}

function totalText({ sinceMs, untilMs, writes, listed, gaps }: Summary): string {
  const until = untilMs === undefined ? '' : ` until ${secondText(untilMs)}`;
  const count = `${gaps > 0 ? 'At least ' : ''}${formatCounted(writes, 'write')}`;
  const shown = listed < writes ? `; the list has the newest ${formatCount(listed)}` : '';
  return `${count} since ${secondText(sinceMs)}${until}${shown}.`;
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
