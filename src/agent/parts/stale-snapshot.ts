import type { Schedule } from '../../backup/schedule/start-schedule.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';

/** The maximum age of the newest verified snapshot, in seconds. `undefined` if no snapshots are expected. */
export function staleAfterSeconds(
  { monitoring }: Pick<Config, 'monitoring'>,
  schedule: Pick<Schedule, 'longestWaitMs'> | undefined,
): number | undefined {
  if (monitoring.snapshotMaxAgeSeconds !== undefined) return monitoring.snapshotMaxAgeSeconds;
  // One failed run is accepted, a second one in a row is not.
  return schedule === undefined ? undefined : Math.ceil((2 * schedule.longestWaitMs) / 1000);
}

/**
 * The maximum age difference between the newest verified snapshot and the newest tested one, in seconds. `undefined` if no
 * test restores are scheduled.
 */
export function testRestoreStaleAfterSeconds(
  schedule: Pick<Schedule, 'longestWaitMs'> | undefined,
): number | undefined {
  return schedule === undefined ? undefined : Math.ceil((2 * schedule.longestWaitMs) / 1000);
}
