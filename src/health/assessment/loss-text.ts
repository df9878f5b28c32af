import { formatCount } from '../../base/units.ts';
import type { PlanMeasurement } from '../../formats/restore-plan.ts';

/** The loss as the fields of a plan. */
export type MeasuredLoss = Pick<PlanMeasurement, 'lostRevisions' | 'lostAtMost' | 'lossUnknown'>;

/** For example `at least 170 revisions (h3 is unreachable)`. */
export function lossText(loss: MeasuredLoss): string {
  return `${lossNumber(loss)}${loss.lossUnknown === undefined ? '' : ` (${loss.lossUnknown})`}`;
}

/** For example `no revisions`, `170 revisions`, `170 to 172 revisions` or `at least 170 revisions`. */
export function lossNumber({ lostRevisions, lostAtMost, lossUnknown }: MeasuredLoss): string {
  if (lostRevisions === undefined) return 'an unknown number of revisions';
  if (lossUnknown !== undefined) return `at least ${revisions(lostRevisions)}`;
  const most = lostAtMost ?? lostRevisions;
  if (lostRevisions < most) return `${formatCount(lostRevisions)} to ${revisions(most)}`;
  return most === 0 ? 'no revisions' : revisions(most);
}

function revisions(count: number): string {
  return count === 1 ? '1 revision' : `${formatCount(count)} revisions`;
}
