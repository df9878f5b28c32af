import { formatBytes, formatCount } from '../../base/units.ts';
import type { ControlResult } from '../../formats/control.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { shortIdOf } from '../ids/match-id.ts';
import type { Paint } from '../terminal/colour.ts';
import { formatTable, lineWithText } from '../terminal/table.ts';
import { formatSnapshotAge } from '../terminal/times.ts';

type ListedSnapshots = ControlResult<'snapshot.list'>;
type ListedCopies = ControlResult<'snapshot.list-offsite'>;

const COLUMNS = [
  { header: 'ID' },
  { header: 'TAKEN' },
  { header: 'GRADE' },
  { header: 'REVISION', align: 'right' },
  { header: 'KEYS', align: 'right' },
  { header: 'SIZE', align: 'right' },
] as const;

/** Formats the result of `snapshot list`, with shortened IDs: with whole ones, no line would fit on a terminal. */
export function snapshotListText(
  { directory, snapshots, damaged, elsewhere = [], silent = [] }: ListedSnapshots,
  nowMs: number,
  paint: Paint,
): string[] {
  const ids = [...snapshots, ...damaged, ...elsewhere].map(({ id }) => id);
  const cellsOf = (manifest: SnapshotManifest): string[] => [
    shortIdOf(manifest.id, ids),
    formatSnapshotAge(manifest, nowMs),
    paintGrade(manifest.grade, paint),
    formatCount(manifest.revision),
    manifest.keyCount === undefined ? '-' : formatCount(manifest.keyCount),
    formatBytes(manifest.sizeBytes),
  ];
  const rows = snapshots.map((manifest) => [...cellsOf(manifest), noteOf(manifest)]);
  const columns = rows.some((row) => row.at(-1) !== '')
    ? [...COLUMNS, { header: 'NOTE', isText: true }]
    : COLUMNS;
  return [
    ...(rows.length === 0 ? [`no snapshots in ${directory}`] : formatTable(columns, rows)),
    ...damaged.flatMap(({ id, message }) =>
      // The path contains the whole ID.
      problemLines(`damaged: ${shortIdOf(id, ids)}`, message.replace(`${directory}/${id}/`, ''), paint),
    ),
    ...(elsewhere.length === 0
      ? []
      : [
          '',
          'Newer snapshots on other hosts, which `restore plan` also finds:',
          ...formatTable(
            [...COLUMNS, { header: 'HOSTS', isText: true }],
            elsewhere.map((each) => [...cellsOf(each), each.holders.join(', ')]),
          ),
        ]),
    ...(silent.length === 0 ? [] : ['', `The snapshots on these hosts are unknown: ${silent.join(', ')}`]),
  ];
}

function noteOf({ pin, receivedFrom }: SnapshotManifest): string {
  const copied = receivedFrom === undefined ? [] : [`copy from ${receivedFrom}`];
  return [...copied, ...(pin === undefined ? [] : [`pinned: ${pin.reason}`])].join(', ');
}

const COPY_COLUMNS = [
  { header: 'ID' },
  { header: 'TAKEN' },
  { header: 'REVISION', align: 'right' },
  { header: 'SIZE', align: 'right' },
  { header: 'STORED BY' },
  { header: 'NOTE', isText: true },
] as const;

/** Formats the result of `snapshot list --offsite`. */
export function offsiteListText({ copies, damaged }: ListedCopies, nowMs: number, paint: Paint): string[] {
  const ids = [...copies, ...damaged].map(({ id }) => id);
  const rows = copies.map((copy) => [
    shortIdOf(copy.id, ids),
    formatSnapshotAge(copy, nowMs),
    formatCount(copy.revision),
    formatBytes(copy.stored.sizeBytes),
    copy.signatureProblem === undefined ? copy.stored.by : paint('red', 'unknown'),
    copyNoteOf(copy),
  ]);
  const isExpired = copies.some(
    ({ expiredAt, pinReason }) => expiredAt !== undefined && pinReason === undefined,
  );
  return [
    ...(rows.length === 0 ? ['no copies'] : formatTable(COPY_COLUMNS, rows)),
    ...copies.flatMap(({ id, signatureProblem }) =>
      signatureProblem === undefined
        ? []
        : problemLines(`not trusted: ${shortIdOf(id, ids)}`, signatureProblem, paint),
    ),
    ...damaged.flatMap(({ id, message }) => problemLines(`damaged: ${shortIdOf(id, ids)}`, message, paint)),
    ...(isExpired ? ['Remove expired copies: `lifeboat snapshot prune --offsite`'] : []),
  ];
}

function copyNoteOf({ pinReason, expiredAt }: ListedCopies['copies'][number]): string {
  if (pinReason !== undefined) return `pinned: ${pinReason}`;
  return expiredAt === undefined ? '' : 'expired';
}

function problemLines(what: string, problem: string, paint: Paint): string[] {
  return lineWithText(`${what}:`, problem, ' ').map((line) => paint('red', line));
}

function paintGrade(grade: string, paint: Paint): string {
  if (grade === 'failed') return paint('red', grade);
  return grade === 'raw' ? paint('yellow', grade) : paint('green', grade);
}
