import type { KeepPolicy } from '../../../backup/catalog/retention/keep-rules.ts';
import { formatBytes } from '../../../base/text/units.ts';
import { fail, ok, warn, type Check } from './check.ts';

/** The free space on this host, and the size of its database. */
export interface SpaceFacts {
  readonly dataDir: string;
  readonly dataFreeBytes: number;
  readonly snapshotDirectory: string;
  readonly snapshotFreeBytes: number;
  readonly walDir?: string;
  readonly walFreeBytes?: number;
  /** True if data and snapshots are on the same file system. Their space requirements then add up. */
  readonly shared: boolean;
  /** Size of the current database or of the newest snapshot, whichever is larger. 0 if neither is known. */
  readonly databaseBytes: number;
}

interface Need {
  readonly where: string;
  readonly neededBytes: number;
  readonly freeBytes: number;
}

/**
 * Checks that a restore has enough space. Staging needs space for one more copy of the database and for new WAL
 * segments. A snapshot from a peer needs space for another copy. The current data is renamed, not copied.
 *
 * @param walBytes - Size of the WAL that a restored member writes.
 */
export function checkSpace(facts: SpaceFacts, walBytes: number): Check {
  const id = 'restore.space';
  const needs = needsOf(facts, walBytes);
  const found = needs
    .map(
      ({ where, neededBytes, freeBytes }) =>
        `a restore needs ${formatBytes(neededBytes)} in ${where}, ${formatBytes(freeBytes)} are free`,
    )
    .join('; ');
  const hint =
    'Free space: remove set-aside data with `lifeboat restore clean`, or delete snapshots from `lifeboat snapshot list`.';
  if (needs.some(({ neededBytes, freeBytes }) => freeBytes < neededBytes)) return fail(id, found, hint);
  // The first restore keeps the old data, so a second restore needs the same space again.
  if (needs.some(({ neededBytes, freeBytes }) => freeBytes < 2 * neededBytes)) return warn(id, found, hint);
  return ok(id, found);
}

function needsOf(facts: SpaceFacts, walBytes: number): Need[] {
  const { dataDir, walDir, shared, databaseBytes, snapshotDirectory } = facts;
  const staged = databaseBytes + (walDir === undefined ? walBytes : 0);
  return [
    { where: dataDir, neededBytes: staged + (shared ? databaseBytes : 0), freeBytes: facts.dataFreeBytes },
    ...(shared
      ? []
      : [{ where: snapshotDirectory, neededBytes: databaseBytes, freeBytes: facts.snapshotFreeBytes }]),
    ...(walDir === undefined
      ? []
      : [{ where: walDir, neededBytes: walBytes, freeBytes: facts.walFreeBytes ?? 0 }]),
  ];
}

/**
 * Returns the largest number of snapshots that the rules keep. Does not include those of `within`,
 * because their number depends on the schedule.
 */
export function mostKept({ last = 0, hourly = 0, daily = 0, weekly = 0, monthly = 0 }: KeepPolicy): number {
  return Math.max(1, last + hourly + daily + weekly + monthly);
}

interface RetentionFacts {
  readonly directory: string;
  /** The largest number of snapshots that `snapshots.keep` keeps. */
  readonly keep: number;
  /** Size of the current database or of the newest snapshot, whichever is larger. */
  readonly databaseBytes: number;
  /** Size of all stored snapshots. */
  readonly storedBytes: number;
  readonly freeBytes: number;
  /** Space that must stay free for etcd on the same file system. */
  readonly reservedBytes: number;
}

/**
 * Checks that the disk has space for as many snapshots as the agent keeps. One more is needed,
 * because the new one is complete before the oldest one is removed.
 */
export function checkRetention(facts: RetentionFacts): Check {
  const id = 'snapshots.space';
  const { directory, keep, databaseBytes, storedBytes, freeBytes, reservedBytes } = facts;
  const usableBytes = Math.max(0, storedBytes + freeBytes - reservedBytes);
  const forEtcd = reservedBytes === 0 ? '' : `, without the ${formatBytes(reservedBytes)} reserved for etcd`;
  const neededBytes = (keep + 1) * databaseBytes;
  const found = `${keep} snapshots and a new one need ${formatBytes(neededBytes)} in ${directory}, which has space for ${formatBytes(usableBytes)}${forEtcd}`;
  if (neededBytes <= usableBytes) return ok(id, found);
  const fitting = Math.floor(usableBytes / databaseBytes) - 1;
  const move = 'move `snapshots.directory` to a larger disk';
  return fitting < 1
    ? fail(id, `${found}. The agent refuses new snapshots`, `Free space on this disk, or ${move}.`)
    : warn(
        id,
        `${found}. The agent removes the oldest ones earlier`,
        `Keep ${fitting} snapshots or fewer (\`snapshots.keep\`), or ${move}.`,
      );
}
