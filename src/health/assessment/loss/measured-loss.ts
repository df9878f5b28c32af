import type { Loss } from './assess-loss.ts';
import type { MeasuredLoss } from './loss-text.ts';

/** Returns the loss as the fields of a plan. Without known loss, an unknown loss is not reported as 0. */
export function measuredLoss({ known, atMost }: Loss): MeasuredLoss {
  const isUnknown = known === undefined || (known === 0 && 'unknown' in atMost);
  return {
    ...(isUnknown ? {} : { lostRevisions: known }),
    ...('unknown' in atMost ? { lossUnknown: atMost.unknown } : { lostAtMost: atMost.value }),
  };
}
