import { formatCount, formatCounted } from '../../base/text/units.ts';
import type { TimelinePeriod } from '../../formats/status/timeline.ts';

/** For example `168 snapshots, 1 failed, 1 restore`. */
export function countEvents(periods: readonly Omit<TimelinePeriod, 'from' | 'hours'>[]): string {
  const sum = (key: 'snapshots' | 'failed' | 'restores'): number =>
    periods.reduce((total, period) => total + period[key], 0);
  const [snapshots, failed, restores] = [sum('snapshots'), sum('failed'), sum('restores')];
  return [
    snapshots === 0 ? 'no snapshots' : formatCounted(snapshots, 'snapshot'),
    ...(failed === 0 ? [] : [`${formatCount(failed)} failed`]),
    ...(restores === 0 ? [] : [formatCounted(restores, 'restore')]),
  ].join(', ');
}
