import { momentText } from '../../base/text/moment-text.ts';
import { commandText, type NextCommand } from '../../formats/status/next-command.ts';
import type { HistoryChoice, Offer } from './choose-history.ts';
import type { History, HistoryStanding } from './map-histories.ts';

const REMARKS: Partial<Record<HistoryStanding, string>> = {
  displaced: ', ended',
  'given up': ', given up',
  discarded: ', discarded by a restore or an undo',
};

/** Says why the operator must choose, with a command for each of the offers. */
export function mustChooseText(
  { mustChoose, passedOver }: Pick<HistoryChoice, 'mustChoose' | 'passedOver'>,
  commandFor: (offer: Offer) => NextCommand,
  offers = mustChoose,
): string {
  const found =
    mustChoose.length > 1
      ? `the snapshots are from ${mustChoose.length} histories, and nobody has chosen one`
      : 'the newest history has no usable snapshot';
  const choices = offers.map((offer) => {
    const { id, standing, lastMs } = offer.history;
    const facts = `snapshot of revision ${offer.snapshot.revision}, last seen at ${momentText(lastMs)}`;
    return `For history ${id} (${facts}${REMARKS[standing] ?? ''}), run \`${commandText(commandFor(offer))}\``;
  });
  const lost = passedOver.filter(({ snapshots }) => snapshots.length === 0).map(withoutSnapshotText);
  return [found, ...lost, ...choices].join('. ');
}

export function withoutSnapshotText({ id, lastMs }: History): string {
  return `History ${id} had writes until ${momentText(lastMs)}, but has no usable snapshot`;
}
