import { compactTime } from '../../../base/text/units.ts';

/**
 * Returns a unique ID: `20261123T143000Z-<agent>-r<revision>-<6 random hex digits>`.
 *
 * @param random - At least 3 random bytes.
 */
export function makeSnapshotId(taken: {
  readonly atMs: number;
  readonly agent: string;
  readonly revision: number;
  readonly random: Buffer;
}): string {
  const second = compactTime(taken.atMs);
  const agent = taken.agent.replace(/[^0-9A-Za-z.-]/g, '-').slice(0, 64) || 'agent';
  return `${second}-${agent}-r${taken.revision}-${taken.random.toString('hex', 0, 3)}`;
}

/** Returns an ID for a further copy of the same snapshot. */
export function withOtherEnding(id: string, random: Buffer): string {
  return `${withoutEnding(id)}${random.toString('hex', 0, 3)}`;
}

export function isSameButForEnding(a: string, b: string): boolean {
  return withoutEnding(a) === withoutEnding(b);
}

function withoutEnding(id: string): string {
  return id.slice(0, id.lastIndexOf('-') + 1);
}
