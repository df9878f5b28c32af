import type { HostVitals } from '../../../formats/status/host-vitals.ts';

// Tells work on the off-site store from a problem with it. After a restore, a start or a change of the
// settings, the agents look at the store, and upload a copy if it needs one. Pure.

/** The third host waits three minutes for the others, in case they upload. */
const PATIENCE_MS = 5 * 60_000;
/** A throttled upload (docs/benchmarks.md). */
const SLOW_BYTES_PER_MS = 2500;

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

type Host = Pick<HostVitals, 'storeUpdate' | 'atRisk'>;

/** Whether the agents are at work, and no host knows yet that the store is sound, or that it is not. */
export function isStoreUpdating(hosts: readonly Host[]): boolean {
  const knowsBetter = ({ storeUpdate, atRisk }: Host): boolean =>
    storeUpdate === 'overdue' ||
    atRisk?.hasHole === true ||
    (storeUpdate === undefined && (atRisk?.seconds ?? Infinity) <= (atRisk?.limitSeconds ?? 0));
  return hosts.some(({ storeUpdate }) => storeUpdate === 'running') && !hosts.some(knowsBetter);
}
