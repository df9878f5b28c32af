import type { ClusterStatus } from '../../formats/cluster-status.ts';
import type { TimelinePeriod } from '../../formats/timeline.ts';
import { fillTimeline } from '../../health/assessment/timeline.ts';
import { countEvents } from './count-events.ts';
import { coveredStrip } from './covered-strip.ts';
import { element } from './element.ts';

const STRIPS = [
  { title: 'Last 48 hours', oldest: '48 h ago', newest: 'now', hours: 1, count: 48 },
  { title: 'Last 8 weeks', oldest: '8 weeks ago', newest: 'today', hours: 24, count: 56 },
] as const;

/** The times that the log covers. Then the snapshots and restores of all hosts, by hour and by day. */
export function timelineSection({ timeline, covered }: ClusterStatus, nowMs: number): Element[] {
  const strips = STRIPS.map((strip) => {
    const periods = fillTimeline(timeline, strip, nowMs);
    const sum = countEvents(periods);
    return element(
      'figure',
      { class: `strip strip-${strip.hours}` },
      element('figcaption', {}, element('h2', {}, strip.title), element('span', {}, sum)),
      element('div', { class: 'periods', role: 'img', 'aria-label': sum }, ...periods.map(periodBox)),
      element(
        'div',
        { class: 'ends', 'aria-hidden': 'true' },
        element('span', {}, strip.oldest),
        element('span', {}, strip.newest),
      ),
    );
  });
  return covered === undefined ? strips : [coveredStrip(covered, nowMs), ...strips];
}

function periodBox(period: TimelinePeriod): Element {
  const time = period.from.slice(0, period.hours === 1 ? 16 : 10).replace('T', ' ');
  const title = `${time}${period.hours === 1 ? ' UTC' : ''}: ${countEvents([period])}`;
  const { kind, sign } = signOf(period);
  return element('span', { class: `period ${kind}`, title }, sign);
}

/** The signs of `lifeboat status --all`. What is rare hides what is common. */
function signOf({ restores, failed, snapshots }: TimelinePeriod): { kind: string; sign?: string } {
  if (restores > 0) return { kind: 'restore', sign: 'R' };
  if (failed > 0) return { kind: 'failed', sign: '×' };
  return { kind: snapshots > 0 ? 'snapshot' : 'empty' };
}
