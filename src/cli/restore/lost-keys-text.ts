import { formatCount } from '../../base/text/units.ts';
import type { KeyGroup, LostKeys } from '../../formats/recovery/lost-keys.ts';
import type { OperationPlan } from '../../formats/recovery/plan.ts';

/** For example `changes to 170 keys below /app, 3 below /config`. */
export function lostKeysLines({ measured }: OperationPlan): string[] {
  const { lostKeys } = measured;
  if (lostKeys === undefined) return [];
  // A key whose deletion is lost comes back.
  const changes = 'keys' in lostKeys && lostKeys.keys > 0 ? 'changes to ' : '';
  return [`${changes}${lostKeysText(lostKeys)}`];
}

function lostKeysText(lost: LostKeys): string {
  if ('unknown' in lost) return `unknown keys, because they could not be read: ${lost.unknown}`;
  const { keys, isAtLeast, groups } = lost;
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
