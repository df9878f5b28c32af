import type { Generation } from '../../../formats/cluster/generation.ts';
import type { ActivityPeriod, TimelinePeriod } from '../../../formats/status/timeline.ts';

const HOUR_MS = 3_600_000;
/** How many periods are kept, by their length in hours. */
const KEPT_PERIODS = { 1: 48, 24: 56 } as const;
const LENGTHS = [1, 24] as const;

/** Adds a snapshot to its hour and to its day, and removes old periods. */
export function addSnapshot(
  periods: readonly ActivityPeriod[],
  outcome: 'snapshots' | 'failed',
  nowMs: number,
): ActivityPeriod[] {
  const added = periodsOf(nowMs).map((period) => ({ ...period, snapshots: 0, failed: 0, [outcome]: 1 }));
  return newestPeriods([...periods, ...added], nowMs).map(({ restores: _, ...period }) => period);
}

/** Returns the snapshots of all hosts and the restores of the cluster, sorted by time. */
export function mergeTimeline(
  hosts: readonly (readonly ActivityPeriod[])[],
  generations: readonly Generation[],
  nowMs: number,
): TimelinePeriod[] {
  // Each host knows the same restores.
  const finished = new Map(generations.map(({ operation, finishedAt }) => [operation, finishedAt]));
  const restores = [...finished.values()].flatMap((at) =>
    periodsOf(Date.parse(at)).map((period) => ({ ...period, snapshots: 0, failed: 0, restores: 1 })),
  );
  return newestPeriods([...hosts.flat(), ...restores], nowMs);
}

/**
 * Returns the newest `count` periods of this length, oldest first. A timeline has only those with events.
 *
 * @param nowMs - Is in the last period.
 */
export function fillTimeline(
  timeline: readonly TimelinePeriod[],
  { hours, count }: { readonly hours: TimelinePeriod['hours']; readonly count: number },
  nowMs: number,
): TimelinePeriod[] {
  const lengthMs = hours * HOUR_MS;
  const present = new Map(
    timeline.filter((period) => period.hours === hours).map((period) => [Date.parse(period.from), period]),
  );
  const newestMs = Math.floor(nowMs / lengthMs) * lengthMs;
  return Array.from({ length: count }, (_, index) => {
    const fromMs = newestMs - (count - 1 - index) * lengthMs;
    return (
      present.get(fromMs) ?? {
        from: new Date(fromMs).toISOString(),
        hours,
        snapshots: 0,
        failed: 0,
        restores: 0,
      }
    );
  });
}

/** Returns the hour and the day of `timeMs`. */
function periodsOf(timeMs: number): Pick<ActivityPeriod, 'from' | 'hours'>[] {
  return LENGTHS.map((hours) => {
    const lengthMs = hours * HOUR_MS;
    return { from: new Date(timeMs - (timeMs % lengthMs)).toISOString(), hours };
  });
}

/** Adds up equal periods. Limits their number, not their age, so that a wrong clock does not empty the list. */
function newestPeriods(
  periods: readonly (ActivityPeriod & { readonly restores?: number })[],
  nowMs: number,
): TimelinePeriod[] {
  const sums = new Map<string, TimelinePeriod>();
  for (const { from, hours, snapshots, failed, restores = 0 } of periods) {
    const key = `${from} ${hours}`;
    const sum = sums.get(key) ?? { from, hours, snapshots: 0, failed: 0, restores: 0 };
    sums.set(key, {
      from,
      hours,
      snapshots: sum.snapshots + snapshots,
      failed: sum.failed + failed,
      restores: sum.restores + restores,
    });
  }
  const sorted = [...sums.values()]
    .filter(({ from }) => Date.parse(from) <= nowMs)
    .sort((a, b) => (a.from < b.from ? -1 : 1));
  return LENGTHS.flatMap((length) =>
    sorted.filter(({ hours }) => hours === length).slice(-KEPT_PERIODS[length]),
  );
}
