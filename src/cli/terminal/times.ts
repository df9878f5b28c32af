import { undatedKind } from '../../backup/catalog/ranking/dates.ts';
import { formatAge } from '../../base/text/age.ts';
import { formatTime } from '../../base/text/moment-text.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';

/** `14:30:00Z`: the time of day in UTC, for progress lines. */
export function formatClockTime(ms: number): string {
  return `${new Date(ms).toISOString().slice(11, 19)}Z`;
}

/** Formats the age of a snapshot, for lists. The age of the data in some files is unknown: see `undatedKind`. */
export function formatSnapshotAge(
  { takenAt, ...snapshot }: Pick<SnapshotManifest, 'kind' | 'method' | 'takenAt'>,
  nowMs: number,
): string {
  const kind = undatedKind(snapshot);
  if (kind === 'imported') return 'age unknown';
  return kind === 'copied' ? `copied ${formatAge(takenAt, nowMs)}` : formatAge(takenAt, nowMs);
}

/** Formats when and where a snapshot was taken. @param kind - See `undatedKind`. */
export function formatTaken(
  {
    kind,
    takenAt,
    agent,
  }: Pick<SnapshotManifest, 'takenAt' | 'agent'> & { readonly kind?: string | undefined },
  nowMs: number,
): string {
  const time = `${formatTime(takenAt)}, ${formatAge(takenAt, nowMs)}`;
  if (kind === 'imported') return `unknown: ${agent} imported a file with the date ${formatTime(takenAt)}`;
  return kind === 'copied'
    ? `unknown: ${agent} copied the data directory at ${time}`
    : `${time}, by ${agent}`;
}
