import { formatCount } from '../../base/text/units.ts';
import type { KeyGroup, LostKeys } from '../../formats/recovery/lost-keys.ts';
import type { OperationPlan } from '../../formats/recovery/plan.ts';

/** For example `Lost: changes to 170 keys below /app, 3 below /config`. */
export function lostKeysLines({ measured }: OperationPlan): string[] {
  const { lostKeys } = measured;
  if (lostKeys === undefined) return [];
  // A key whose deletion is lost comes back.
  const changes = 'keys' in lostKeys && lostKeys.keys > 0 ? 'changes to ' : '';
  return [`Lost: ${changes}${lostKeysText(lostKeys)}`];
}

const MOST_CHARACTERS = 50;

/** Like `lostKeysLines`, with as many groups as fit on the line above a confirmation. */
export function shortLostKeysText(lost: LostKeys): string {
  if ('unknown' in lost) return 'unknown keys';
  let groups = lost.groups.length;
  while (groups > 1 && lostKeysText(lost, groups).length > MOST_CHARACTERS) groups -= 1;
  return lostKeysText(lost, groups);
}

function lostKeysText(lost: LostKeys, mostGroups = Infinity): string {
  if ('unknown' in lost) return `unknown keys, because they could not be read: ${lost.unknown}`;
  const { keys, isAtLeast } = lost;
  const groups = lost.groups.slice(0, mostGroups);
  if (keys === 0) return isAtLeast ? 'unknown keys' : 'no keys';
  const elsewhere = keys - groups.reduce((sum, group) => sum + group.keys, 0);
  const texts = [...groups.map(groupText), ...(elsewhere > 0 ? [`${formatCount(elsewhere)} elsewhere`] : [])];
  return `${isAtLeast ? 'at least ' : ''}${texts.join(', ')}`;
}

function groupText({ prefix, keys, example }: KeyGroup, position: number): string {
  const unit = position > 0 ? '' : keys === 1 ? ' key' : ' keys';
  const where = prefix === '' ? `such as ${example}` : `below ${prefix.replace(/\/$/, '')}`;
  return `${formatCount(keys)}${unit} ${where}`;
}
