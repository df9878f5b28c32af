import { formatCount } from '../../../base/text/units.ts';
import type { PlanMeasurement } from '../../../formats/recovery/plan.ts';

/** The loss as the fields of a plan. */
export type MeasuredLoss = Pick<PlanMeasurement, 'lostRevisions' | 'lostAtMost' | 'lossUnknown'>;

/** The loss as a person reads it. See `findLostAuth`. */
export type WholeLoss = MeasuredLoss & { readonly lostAuth?: string | undefined };

/** The previous release refuses a new field in a plan, so lost users and roles are one of its warnings. */
const AUTH_WARNING = 'Also lost, without a revision: ';

export function lostAuthWarning(lostAuth: string): string {
  return `${AUTH_WARNING}${lostAuth}.`;
}

export function lossOfPlan(measured: MeasuredLoss & Pick<PlanMeasurement, 'warnings'>): WholeLoss {
  const warning = measured.warnings.find((text) => text.startsWith(AUTH_WARNING));
  return { ...measured, lostAuth: warning?.slice(AUTH_WARNING.length, -1) };
}

/** For example `at least 170 revisions (h3 is unreachable)`. */
export function lossText(loss: WholeLoss): string {
  const { lossUnknown, lostAuth } = loss;
  const why = lossUnknown === undefined ? '' : ` (${lossUnknown})`;
  return `${lossNumber(loss)}${why}${lostAuth === undefined ? '' : `, and ${lostAuth}`}`;
}

/** For example `no revisions`, `170 revisions`, `170 to 172 revisions` or `at least 170 revisions`. */
export function lossNumber({ lostRevisions, lostAtMost, lossUnknown }: MeasuredLoss): string {
  if (lostRevisions === undefined) return 'an unknown number of revisions';
  if (lossUnknown !== undefined)
    return lostRevisions === 0 ? 'possibly the newest writes' : `at least ${revisions(lostRevisions)}`;
  const most = lostAtMost ?? lostRevisions;
  if (lostRevisions < most) return `${formatCount(lostRevisions)} to ${revisions(most)}`;
  return most === 0 ? 'no revisions' : revisions(most);
}

function revisions(count: number): string {
  return count === 1 ? '1 revision' : `${formatCount(count)} revisions`;
}
