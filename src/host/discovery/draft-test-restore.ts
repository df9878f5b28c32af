import { createHash } from 'node:crypto';
import { WAL_BYTES } from '../../etcd/wal/segments.ts';
import type { DraftTestRestore } from '../config/config-draft.ts';
import type { DiskFacts } from './draft-keep.ts';
import type { FoundEtcd } from './find-etcd.ts';

const WEEK_DAYS = 7;
const NIGHT_HOURS = 4;

/**
 * Schedules a weekly test restore, unless it could only fail on this host.
 *
 * The place of the member among all names selects the day, so each of up to seven hosts has its own. A host that joins later
 * can get the day of another one, so the name also selects the time.
 *
 * @param otherNames - The names of the other members.
 */
export function draftTestRestore(
  { settings: { name }, program, contained, staticPod, container }: FoundEtcd,
  otherNames: readonly string[],
  disk: DiskFacts | undefined,
): DraftTestRestore {
  const place = otherNames.filter((other) => other < name).length;
  const spread = createHash('sha256').update(name).digest().readUInt8();
  // Between two snapshots, also after the jitter of ten minutes.
  const minute = spread < 128 ? 10 : 40;
  const cron = `${minute} ${1 + (spread % NIGHT_HOURS)} * * ${place % WEEK_DAYS}`;
  // The agent keeps a copy of the program of a static pod or a container.
  if ((program ?? container) === undefined && (contained || staticPod === undefined))
    return { cron, obstacle: 'no etcd program was found on this host. Set etcd.binary first' };
  // The scratch directory, a snapshot, and the next one.
  if (disk !== undefined && disk.freeBytes < 3 * (disk.databaseBytes ?? 0) + WAL_BYTES)
    return { cron, obstacle: 'the disk has no space for a second database' };
  return { cron };
}
