import { formatTime } from '../../../base/text/moment-text.ts';
import { formatCount } from '../../../base/text/units.ts';
import type { PlanMeasurement } from '../../../formats/recovery/plan.ts';

/** The loss as the fields of a plan. */
export type MeasuredLoss = Pick<PlanMeasurement, 'lostRevisions' | 'lostAtMost' | 'lossUnknown'>;

/** The loss as a person reads it. See `findLostAuth`. */
export type WholeLoss = MeasuredLoss & { readonly lostAuth?: string | undefined };

/** Stored plans have no field for lost users and roles, so these are one of their warnings. */
const AUTH_WARNING = 'Also lost, without a revision: ';

export function lostAuthWarning(lostAuth: string): string {
  return `${AUTH_WARNING}${lostAuth}.`;
}

export function isLostAuthWarning(text: string): boolean {
  return text.startsWith(AUTH_WARNING);
}

export function lossOfPlan(measured: MeasuredLoss & Pick<PlanMeasurement, 'warnings'>): WholeLoss {
  const warning = measured.warnings.find(isLostAuthWarning);
  return { ...measured, lostAuth: warning?.slice(AUTH_WARNING.length, -1) };
}

/** For example `at least 170 revisions (h3 is unreachable)`. */
export function lossText(loss: WholeLoss): string {
  const { lossUnknown, lostAuth } = loss;
  const why = lossUnknown === undefined ? '' : ` (${lossUnknown})`;
  return `${lossNumber(loss)}${why}${lostAuth === undefined ? '' : `, and ${lostAuth}`}`;
}

/** Like `lossText`, for a restore with its own source. It tells an unknown loss by its time, if it can. */
export function lossOfRestoreText(loss: WholeLoss & Pick<PlanMeasurement, 'completeUntil'>): string {
  const { lostRevisions, lossUnknown, lostAuth, completeUntil } = loss;
  if (lostRevisions !== undefined || lossUnknown === undefined || lostAuth !== undefined)
    return lossText(loss);
  return completeUntil === undefined
    ? `the writes that the restored data lacks, if there are any. How much is unknown: ${lossUnknown}`
    : `nothing written before ${formatTime(completeUntil)}. ${laterWritesText(lossUnknown)}`;
}

export function laterWritesText(why: string): string {
  return `Later writes are unknown, and can be lost: ${why}`;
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
