import type { CoveredList } from '../../formats/log-status.ts';
import { coveredText, timeGapsOf, timeRangesOf, rangeText } from '../../health/assessment/covered-text.ts';
import { element, svgElement } from './element.ts';

/** In percent. A gap of seconds must be visible in a day. */
const MIN_WIDTH = 0.4;
const LISTED_GAPS = 3;

/** The times to which a restore can go back, from the oldest one until now. */
export function coveredStrip(covered: CoveredList, nowMs: number): Element {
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
