import { shownRecipient } from '../../../backup/offsite/store/copy-recipients.ts';
import { formatBytes, formatCount } from '../../../base/text/units.ts';
import type { ControlResult } from '../../../formats/methods/control.ts';
import type { Paint } from '../../terminal/colour.ts';
import { formatSnapshotAge } from '../../terminal/times.ts';
import { disputeLines, faultLines, styleFor, type Target } from './list-text.ts';

type ListedCopies = ControlResult<'snapshot.list-offsite'>;
type ListedCopy = ListedCopies['copies'][number];

const COLUMNS = [
  { header: 'ID' },
  { header: 'TAKEN' },
  { header: 'REVISION', align: 'right' },
  { header: 'SIZE', align: 'right' },
  { header: 'STORED BY' },
  { header: 'KEY' },
  { header: 'NOTE', isText: true },
] as const;

/** Formats the result of `snapshot list --offsite`. */
export function offsiteListText(
  { copies, damaged, needUpgrade = [], configuredRecipients = [] }: ListedCopies,
  nowMs: number,
  paint: Paint,
  target: Target = 'terminal',
): string[] {
  const { shownId, table } = styleFor(target, [...copies, ...damaged, ...needUpgrade]);
  const keys = [
    ...new Set([...configuredRecipients, ...copies.flatMap(({ recipients = [] }) => recipients)]),
  ];
  const hasSeveralClusters = new Set(copies.flatMap(({ clusterId }) => clusterId ?? [])).size > 1;
  const rows = copies.map((copy) => [
    shownId(copy.id),
    formatSnapshotAge(copy, nowMs),
    formatCount(copy.revision),
    formatBytes(copy.stored.sizeBytes),
    copy.signatureProblem === undefined ? copy.stored.by : paint('red', 'unknown'),
    keyNumbers(copy, keys),
    notesOn(copy, hasSeveralClusters).join(', '),
  ]);
  const isExpired = copies.some(
    ({ expiredAt, pinReason }) => expiredAt !== undefined && pinReason === undefined,
  );
  return [
    ...(rows.length === 0
      ? ['no copies']
      : [...table(COLUMNS, rows), ...legend(keys, { copies, configuredRecipients })]),
    ...disputeLines(copies, shownId, paint),
    ...copies.flatMap(({ id, signatureProblem }) =>
      signatureProblem === undefined
        ? []
        : faultLines(`not trusted: ${shownId(id)}`, signatureProblem, paint),
    ),
    ...copies.flatMap(({ id, filesProblem }) =>
      filesProblem === undefined ? [] : faultLines(`files lost: ${shownId(id)}`, filesProblem, paint),
    ),
    ...damaged.flatMap(({ id, message }) => faultLines(`damaged: ${shownId(id)}`, message, paint)),
    ...needUpgrade.flatMap(({ id, message }) => faultLines(`too new: ${shownId(id)}`, message, paint)),
    ...(isExpired ? ['Remove expired copies: `lifeboat snapshot prune --offsite`'] : []),
  ];
}

function keyNumbers({ recipients }: ListedCopy, keys: readonly string[]): string {
  if (recipients === undefined) return '?';
  const numbers = recipients.map((key) => keys.indexOf(key) + 1).sort((a, b) => a - b);
  return numbers.length === 0 ? 'none' : numbers.join(',');
}

function legend(
  keys: readonly string[],
  { copies, configuredRecipients = [] }: Pick<ListedCopies, 'copies' | 'configuredRecipients'>,
): string[] {
  const noteOn = (key: string): string => {
    if (!configuredRecipients.includes(key)) return ' (former)';
    return copies.some(({ recipients }) => recipients?.includes(key)) ? '' : ' (no copy)';
  };
  const isUnknown = copies.some(({ recipients }) => recipients === undefined);
  return [
    ...keys.map((key, index) => `key ${index + 1}: ${shownRecipient(key)}${noteOn(key)}`),
    ...(isUnknown ? ['key ?: the copy is not trusted, or is from release 0.1.0'] : []),
  ];
}

function notesOn(
  { pinReason, expiredAt, isFutureDated, clusterId, fileCount }: ListedCopy,
  namesCluster: boolean,
): string[] {
  return [
    ...(pinReason === undefined ? [] : [`pinned: ${pinReason}`]),
    ...(pinReason === undefined && expiredAt !== undefined ? ['expired'] : []),
    ...(fileCount === undefined ? [] : ['with files']),
    ...(isFutureDated === true ? ['dated in the future'] : []),
    ...(namesCluster && clusterId !== undefined ? [`cluster ${clusterId}`] : []),
  ];
}
