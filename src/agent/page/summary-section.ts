import type { ClusterStatus } from '../../formats/cluster-status.ts';
import { element, icon } from './element.ts';
import { LEVEL_WORDS, type Level } from './level.ts';

/** What works, and what would be lost. */
export function summarySection({ headline, doubt, offsite }: ClusterStatus, level: Level): Element[] {
  return [
    icon(level, LEVEL_WORDS[level]),
    element(
      'div',
      {},
      element('h1', {}, element('span', { role: 'status' }, headline)),
      doubt === undefined ? undefined : element('p', {}, doubt),
      element('p', {}, offsite),
    ),
  ];
}
