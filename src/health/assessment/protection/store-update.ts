import type { HostVitals } from '../../../formats/status/host-vitals.ts';

// Tells work on the off-site store from a problem with it. After a restore, a start or a change of the
// settings, the agents look at the store, and upload a copy if it needs one. Pure.

/** The third host waits three minutes for the others, in case they upload. */
const PATIENCE_MS = 5 * 60_000;
/** A throttled upload (docs/benchmarks.md). */
const SLOW_BYTES_PER_MS = 2500;
/** The time within which another host takes over the uploads. */
export const TAKE_OVER_SECONDS = 60;

export interface UpdateFacts {
  /** Since when this host has been about to look at the store, or to upload. */
  readonly sinceMs: number | undefined;
  readonly hasFailed: boolean;
  readonly sizeBytes: number;
}

export function storeUpdateOf(
  { sinceMs, hasFailed, sizeBytes }: UpdateFacts,
  nowMs: number,
): HostVitals['storeUpdate'] {
  if (sinceMs === undefined) return undefined;
  const hasLasted = Math.abs(nowMs - sinceMs) > PATIENCE_MS + sizeBytes / SLOW_BYTES_PER_MS;
  return hasFailed || hasLasted ? 'overdue' : 'running';
}

interface ResumeFacts {
  /** When the uploads of the log began again: after a start, a restore, or a time without quorum. */
  readonly resumedAtMs: number;
  /** The last time at which the store is known to have had all writes. */
  readonly completeAtMs: number | undefined;
}

/**
 * Whether the uploads have just begun again, and the store was last complete long ago. The cluster
 * may have been idle or stopped since then, so the age of the store would overstate the loss.
 */
export function isResuming({ resumedAtMs, completeAtMs = resumedAtMs }: ResumeFacts, nowMs: number): boolean {
  const isRecent = (timeMs: number): boolean => Math.abs(nowMs - timeMs) < TAKE_OVER_SECONDS * 1000;
  return isRecent(resumedAtMs) && !isRecent(completeAtMs);
}

type Host = Pick<HostVitals, 'storeUpdate' | 'atRisk'>;

/** Whether the agents are at work, and no host knows yet that the store is sound, or that it is not. */
export function isStoreUpdating(hosts: readonly Host[]): boolean {
  const knowsBetter = ({ storeUpdate, atRisk }: Host): boolean =>
    storeUpdate === 'overdue' ||
    atRisk?.hasHole === true ||
    (storeUpdate === undefined && (atRisk?.seconds ?? Infinity) <= (atRisk?.limitSeconds ?? 0));
  return hosts.some(({ storeUpdate }) => storeUpdate === 'running') && !hosts.some(knowsBetter);
}
