import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import { element, icon } from './element.ts';
import { LEVEL_WORDS, type Level } from './level.ts';

/** What works, and what would be lost. */
export function summarySection(
  { headline, doubt, offsite, inProgress = [] }: ClusterStatus,
  level: Level,
): Element[] {
  const sentences = headline.split(/(?<=\. )/).map((text) => element('span', { class: 'sentence' }, text));
  return [
    icon(level, LEVEL_WORDS[level]),
    element(
      'div',
      {},
      element('h1', {}, element('span', { role: 'status' }, ...sentences)),
      doubt === undefined ? undefined : element('p', {}, doubt),
      ...[offsite, ...inProgress].map((text) => element('p', {}, text)),
    ),
  ];
}
