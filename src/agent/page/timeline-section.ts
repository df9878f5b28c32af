import type { CoveredList } from '../../formats/log/log-status.ts';
import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import type { TimelinePeriod } from '../../formats/status/timeline.ts';
import { fillTimeline } from '../../health/assessment/overview/timeline.ts';
import {
  coveredText,
  timeGapsOf,
  timeRangesOf,
  rangeText,
} from '../../health/assessment/protection/covered-text.ts';
import { countEvents } from './count-events.ts';
import { element, svgElement } from './element.ts';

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

/** In percent. A gap of seconds must be visible in a day. */
const MIN_WIDTH = 0.4;
const LISTED_GAPS = 3;

/** The times to which a restore can go back, from the oldest one until now. */
function coveredStrip(covered: CoveredList, nowMs: number): Element {
  const ranges = timeRangesOf(covered);
  const gaps = timeGapsOf(ranges);
  const startMs = ranges[0]?.fromMs ?? nowMs;
  const percent = (ms: number): number => (100 * ms) / Math.max(1, nowMs - startMs);
  // Attributes, because the page's policy forbids inline styles.
  const bars = (kind: string, all: typeof ranges): Element[] =>
    all.map(({ fromMs, toMs }) =>
      svgElement('rect', {
        class: kind,
        height: '100%',
        x: `${percent(fromMs - startMs).toFixed(2)}%`,
        width: `${Math.max(MIN_WIDTH, percent(toMs - fromMs)).toFixed(2)}%`,
      }),
    );
  const text = coveredText(covered);
  return element(
    'figure',
    { class: 'strip' },
    element('figcaption', {}, element('h2', {}, 'You can go back'), element('span', {}, text)),
    svgElement(
      'svg',
      { class: 'covered', role: 'img', 'aria-label': text },
      ...bars('time', ranges),
      ...bars('gap', gaps),
    ),
    ...gaps.slice(-LISTED_GAPS).map((gap) => element('div', { class: 'ends' }, `Gap ${rangeText(gap)}`)),
  );
}
