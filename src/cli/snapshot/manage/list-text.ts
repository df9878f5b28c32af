import { formatBytes, formatCount } from '../../../base/text/units.ts';
import type { ControlResult } from '../../../formats/methods/control.ts';
import { isPointSnapshot } from '../../../formats/snapshot/point-snapshot.ts';
import { disputeOf } from '../../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { shortIdsAmong } from '../../ids/short-ids.ts';
import type { Paint } from '../../terminal/colour.ts';
import { formatTable, lineWithText } from '../../terminal/table.ts';
import { formatSnapshotAge } from '../../terminal/times.ts';

type ListedSnapshots = ControlResult<'snapshot.list'>;

const COLUMNS = [
  { header: 'ID' },
  { header: 'TAKEN' },
  { header: 'CHECK' },
  { header: 'REVISION', align: 'right' },
  { header: 'KEYS', align: 'right' },
  { header: 'SIZE', align: 'right' },
] as const;

export type Target = 'terminal' | 'pipe';

/** Whole IDs do not fit on a terminal. Scripts need them, and one line for each snapshot. */
export function styleFor(
  target: Target,
  listed: readonly { readonly id: string }[],
): { shownId: (id: string) => string; table: typeof formatTable } {
  const ids = listed.map(({ id }) => id);
  if (target === 'terminal') return { shownId: shortIdsAmong(ids), table: formatTable };
  return {
    shownId: (id) => id,
    table: (columns, rows) =>
      formatTable(
        columns.map((column) => ({ ...column, isText: false })),
        rows,
      ),
  };
}

/** Formats the result of `snapshot list`. */
export function snapshotListText(
  { directory, snapshots, damaged, needUpgrade = [], elsewhere = [], silent = [] }: ListedSnapshots,
  nowMs: number,
  paint: Paint,
  target: Target = 'terminal',
): string[] {
  const { shownId, table } = styleFor(target, [...snapshots, ...damaged, ...needUpgrade, ...elsewhere]);
  const cellsOf = (manifest: SnapshotManifest): string[] => [
    shownId(manifest.id),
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
    ...(rows.length === 0 ? [`no snapshots in ${directory}`] : table(columns, rows)),
    ...disputeLines(snapshots, shownId, paint),
    ...damaged.flatMap(({ id, message }) =>
      // The path contains the whole ID.
      faultLines(`damaged: ${shownId(id)}`, message.replace(`${directory}/${id}/`, ''), paint),
    ),
    ...needUpgrade.flatMap(({ id, message }) => faultLines(`too new: ${shownId(id)}`, message, paint)),
    ...(elsewhere.length === 0
      ? []
      : [
          '',
          'Newer snapshots on other hosts, which `restore plan` also finds:',
          ...table(
            [...COLUMNS, { header: 'HOSTS', isText: true }],
            elsewhere.map((each) => [...cellsOf(each), each.holders.join(', ')]),
          ),
        ]),
    ...(silent.length === 0 ? [] : ['', `The snapshots on these hosts are unknown: ${silent.join(', ')}`]),
  ];
}

function noteOf(manifest: SnapshotManifest): string {
  const { pin, receivedFrom } = manifest;
  const disputed = disputeOf(manifest) === undefined ? [] : ['disputed'];
  const copied = receivedFrom === undefined ? [] : [`copy from ${receivedFrom}`];
  const point = isPointSnapshot(manifest) ? ['point in time'] : [];
  return [...disputed, ...point, ...copied, ...(pin === undefined ? [] : [`pinned: ${pin.reason}`])].join(
    ', ',
  );
}

export function disputeLines(
  listed: readonly SnapshotManifest[],
  shownId: (id: string) => string,
  paint: Paint,
): string[] {
  return listed.flatMap((manifest) => {
    const dispute = disputeOf(manifest);
    return dispute === undefined ? [] : faultLines(`disputed: ${shownId(manifest.id)}`, dispute, paint);
  });
}

export function faultLines(what: string, problem: string, paint: Paint): string[] {
  return lineWithText(`${what}:`, problem, ' ').map((line) => paint('red', line));
}

function paintGrade(grade: string, paint: Paint): string {
  if (grade === 'failed') return paint('red', grade);
  return grade === 'raw' ? paint('yellow', grade) : paint('green', grade);
}
