import { formatAge } from '../../base/text/age.ts';
import { formatTime } from '../../base/text/moment-text.ts';
import { formatCount } from '../../base/text/units.ts';
import { LOSS_OF_ENDED } from '../../formats/cluster/history.ts';
import type { ReachedPoint } from '../../formats/log/point.ts';
import { isUndo, type OperationPlan, type RestorePlan, type UndoPlan } from '../../formats/recovery/plan.ts';
import { LOSS_OF_OTHER_FILE } from '../../formats/snapshot/sent-file.ts';
import { laterWritesText, lossNumber, lossOfPlan } from '../../health/assessment/loss/loss-text.ts';
import { lostKeysLines } from './lost-keys-text.ts';

/** A plan, and the point in time that its snapshot has. */
export type ShownPlan = OperationPlan & { readonly point?: ReachedPoint | undefined };

/** Describes which data an operation loses, and why more can be lost. */
export function describeLoss(plan: ShownPlan): string[] {
  const { lostAuth } = lossOfPlan(plan.measured);
  if (lostAuth !== undefined && plan.measured.lostAtMost === 0) return [`no keys, but ${lostAuth}`];
  const ofKeys = isUndo(plan) ? describeUndoneWrites(plan) : describeLostWrites(plan);
  return lostAuth === undefined ? ofKeys : [...ofKeys, `also ${lostAuth}`];
}

/** Returns the time of the restored data. `undefined` for a file of unknown age. */
export function timeOfData({ decided: { snapshot }, point }: RestorePlan & ShownPlan): string | undefined {
  if (point !== undefined) return point.at;
  return snapshot.kind === undefined ? snapshot.takenAt : undefined;
}

function describeLostWrites(plan: RestorePlan & ShownPlan): string[] {
  const { decided, measured } = plan;
  const { lostRevisions = 0, lostAtMost, lossUnknown = 'no member could be read' } = measured;
  if (lostAtMost === 0) return ['nothing: the snapshot has all writes'];
  const until = decided.discardCurrent ? ', and every write until etcd is stopped' : '';
  if (lostRevisions > 0 || lostAtMost !== undefined)
    return [`${lossNumber(measured)}: ${laterWrites(plan)}${until}`, ...keysAndMore(plan)];
  return [describeUnknownLoss(plan, { until, why: lossUnknown })];
}

function describeUnknownLoss(
  plan: RestorePlan & ShownPlan,
  { until, why }: Record<'until' | 'why', string>,
): string {
  const { completeUntil, at } = plan.measured;
  if (isAheadInOtherHistory(plan))
    return `all present data that the snapshot lacks${until}. How much is unknown: ${why}`;
  if (completeUntil === undefined || until !== '')
    return `${laterWrites(plan)}, if there are any${until}. How much is unknown: ${why}`;
  const age = formatAge(completeUntil, Date.parse(at));
  return `nothing written before ${formatTime(completeUntil)} (${age}). ${laterWritesText(why)}`;
}

/** Revisions of two histories cannot be subtracted, so the loss has no number. */
function isAheadInOtherHistory({ decided, measured }: RestorePlan): boolean {
  if ([LOSS_OF_ENDED, LOSS_OF_OTHER_FILE].includes(measured.lossUnknown ?? '')) return true;
  const { revision = 0 } = measured.newest ?? {};
  return revision > (decided.snapshot.kind === 'imported' ? 1 : decided.snapshot.revision);
}

function laterWrites(plan: RestorePlan & ShownPlan): string {
  const at = timeOfData(plan);
  const revision = `revision ${formatCount(plan.decided.snapshot.revision)}`;
  return `the writes after ${at === undefined ? revision : `${formatTime(at)} (${revision})`}`;
}

function keysAndMore(plan: OperationPlan): string[] {
  const { lossUnknown } = plan.measured;
  return [...lostKeysLines(plan), ...(lossUnknown === undefined ? [] : [`more can be lost: ${lossUnknown}`])];
}

function describeUndoneWrites(plan: UndoPlan): string[] {
  const { lostRevisions, lostAtMost = 0, lossUnknown, newest } = plan.measured;
  const since = `since the restore finished, at ${formatTime(plan.decided.undoes.finishedAt)}`;
  if (lostRevisions === undefined || newest === undefined)
    return [`the writes ${since}. Their number is unknown: no member can be read`];
  const soFar = lossUnknown === undefined ? '' : ' so far';
  const found =
    lostRevisions + lostAtMost === 0
      ? `nothing${soFar}: no member that can be read has a write ${since}`
      : `${lossNumber(plan.measured)}: the writes ${since}`;
  return [found, ...keysAndMore(plan)];
}
