import { MAX_CLOCK_DIFFERENCE_MS } from '../../../base/text/age.ts';
import type { CopyManifest } from '../../../formats/offsite/copy-manifest.ts';

/** The first host needs some time until the others see its copy. */
const FIRST_STEP_MS = 20_000;
/** A slow connection. Faster hosts only wait longer than necessary. */
const BYTES_PER_MS = 5000;
/** Of the snapshot, while it is compressed with the throttle on (docs/benchmarks.md). */
const THROTTLED_BYTES_PER_MS = 2500;

/** Less than a day, so that the upload has ended within it. */
const OWN_UPLOAD_EVERY_MS = 23 * 3_600_000;

export interface UploadTurn {
  readonly nowMs: number;
  /** The newest trusted copy of the cluster. */
  readonly newestCopy: Pick<CopyManifest, 'sizeBytes' | 'stored'> | undefined;
  /** Used instead of the time of the newest copy if there is none. */
  readonly startedAtMs: number;
  readonly everyMs: number;
  /** The position of this host among the sorted names of all hosts. */
  readonly place: number;
  /** Whether the hosts slow down their uploads while etcd has writes. */
  readonly mayThrottle: boolean;
}

/**
 * Returns when this host must upload a copy, unless another host does it before. The hosts need no
 * leader: each one waits longer than the one before it in the alphabet needs for its upload. Two uploads
 * at the same time are harmless.
 */
export function uploadTimeMs(turn: UploadTurn): number {
  const { nowMs, newestCopy, startedAtMs, everyMs, place } = turn;
  const storedAtMs = Date.parse(newestCopy?.stored.at ?? '');
  const stepMs = FIRST_STEP_MS + uploadDurationMs(turn);
  // A copy from the future has its time from a wrong clock.
  const isUsable = storedAtMs <= nowMs + MAX_CLOCK_DIFFERENCE_MS;
  return (isUsable ? storedAtMs + everyMs : startedAtMs) + place * stepMs;
}

/**
 * Returns when this host must upload, whatever the other hosts have stored. So the false copies of one
 * host cannot end the backups.
 *
 * @param lastAtMs - Of the last upload of this host.
 */
export function ownUploadTimeMs(lastAtMs: number, nowMs: number): number {
  // The clock was set back.
  return lastAtMs > nowMs + OWN_UPLOAD_EVERY_MS ? nowMs : lastAtMs + OWN_UPLOAD_EVERY_MS;
}

/** Estimates the duration of the next upload from the sizes of the newest copy. */
function uploadDurationMs({ newestCopy, mayThrottle }: UploadTurn): number {
  if (newestCopy === undefined) return 0;
  const compressionMs = mayThrottle ? newestCopy.sizeBytes / THROTTLED_BYTES_PER_MS : 0;
  return compressionMs + newestCopy.stored.sizeBytes / BYTES_PER_MS;
}

/** Returns the position of this host among the sorted names of all hosts. */
export function placeAmong(self: string, peers: readonly { readonly name: string }[]): number {
  return peers.filter(({ name }) => name < self).length;
}
