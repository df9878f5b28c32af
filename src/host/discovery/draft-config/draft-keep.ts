import { formatBytes } from '../../../base/text/units.ts';
import type { DraftKeep } from '../../config/draft/config-draft.ts';

/** What decides how many snapshots fit on a host. */
export interface DiskFacts {
  /** `undefined` if etcd has no database yet, or if it cannot be read. */
  readonly databaseBytes: number | undefined;
  /** On the file system of the snapshots. */
  readonly freeBytes: number;
  /** The data of etcd or its WAL is on that file system, too. */
  readonly isSharedWithEtcd: boolean;
}

const MIB = 1024 ** 2;
/** etcd: server/storage/quota.go. It starts with a larger quota, but warns. */
const DEFAULT_QUOTA_BYTES = 2048 * MIB;
const MAX_QUOTA_BYTES = 8192 * MIB;
/** The database of a new cluster says nothing about its size next month. */
const MIN_PLANNED_BYTES = 64 * MIB;
/** etcd keeps five segments of 64 MiB, writes one, and prepares the next. */
const WAL_ROOM_BYTES = 7 * 64 * MIB;
/** The snapshot that is being taken, and the copy from another host. */
const UNCOUNTED_SNAPSHOTS = 2;

/** The longest first. Each includes the default, `last: 24`. */
const CHOICES = [
  { last: 24, hourly: 48, daily: 7 },
  { last: 24, daily: 7 },
] as const;

/**
 * Chooses how many snapshots a new configuration keeps. They may fill half of the space that etcd cannot need. The other
 * half is for restores, test restores and other programs. Pure.
 *
 * @param disk - `undefined` if the free space is unknown.
 * @param quotaBytes - `undefined` if it is unknown.
 */
export function draftKeep(disk: DiskFacts | undefined, quotaBytes = DEFAULT_QUOTA_BYTES): DraftKeep {
  const fallback = 'The default applies: the last 24 snapshots, which cover 12 hours.';
  if (disk === undefined) return { why: ['The free space was unknown.', fallback] };
  const { databaseBytes, isSharedWithEtcd } = disk;
  const { eachBytes, usableBytes } = planSpace(disk, quotaBytes);
  const rules = CHOICES.find((choice) => countOf(choice) * eachBytes <= usableBytes);
  const basis = databaseBytes === undefined ? 'the quota of etcd' : 'the database with room to grow';
  const needed = `${formatBytes(countOf(rules ?? CHOICES[1]) * eachBytes)} at ${formatBytes(eachBytes)} each`;
  const why = [
    `Snapshots of a week need up to ${needed} (${basis}).`,
    `They may use ${formatBytes(usableBytes)}: half of the free space${isSharedWithEtcd ? ' that etcd does not need' : ''}.`,
  ];
  return rules === undefined ? { why: [...why, fallback] } : { rules, why };
}

/** Returns the size to expect of each snapshot, and the space for all of them. */
function planSpace(
  { databaseBytes, freeBytes, isSharedWithEtcd }: DiskFacts,
  quotaBytes: number,
): { readonly eachBytes: number; readonly usableBytes: number } {
  const fullBytes = Math.max(databaseBytes ?? 0, Math.min(quotaBytes, MAX_QUOTA_BYTES));
  const eachBytes = Math.min(fullBytes, Math.max(MIN_PLANNED_BYTES, 2 * (databaseBytes ?? fullBytes)));
  const etcdBytes = isSharedWithEtcd ? fullBytes - (databaseBytes ?? 0) + WAL_ROOM_BYTES : 0;
  return { eachBytes, usableBytes: Math.max(0, freeBytes - etcdBytes) / 2 };
}

function countOf(rules: Readonly<Record<string, number>>): number {
  return Object.values(rules).reduce((sum, count) => sum + count, UNCOUNTED_SNAPSHOTS);
}
