import { formatCount } from '../../base/units.ts';
import type { TimelinePeriod } from '../../formats/timeline.ts';

/** For example `168 snapshots, 1 failed, 1 restore`. */
export function countEvents(periods: readonly Omit<TimelinePeriod, 'from' | 'hours'>[]): string {
  const sum = (key: 'snapshots' | 'failed' | 'restores'): number =>
    periods.reduce((total, period) => total + period[key], 0);
  const [snapshots, failed, restores] = [sum('snapshots'), sum('failed'), sum('restores')];
  return [
    snapshots === 0 ? 'no snapshots' : plural(snapshots, 'snapshot'),
    ...(failed === 0 ? [] : [`${formatCount(failed)} failed`]),
    ...(restores === 0 ? [] : [plural(restores, 'restore')]),
  ].join(', ');
}

function plural(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}
