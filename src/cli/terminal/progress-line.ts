import { formatBytes, formatDuration } from '../../base/text/units.ts';
import type { Progress } from '../../formats/methods/control.ts';

/** Formats progress as one line: `streaming  120 MiB / 1.0 GiB  12%  310 MiB/s  3.0 s left`. */
export function progressLine(
  progress: Pick<Progress, 'phase' | 'bytes' | 'totalBytes'>,
  rate?: number,
): string {
  const { phase, bytes, totalBytes } = progress;
  const parts = [phase];
  if (bytes !== undefined) parts.push(formatAmount(bytes, totalBytes));
  if (bytes !== undefined && totalBytes !== undefined && totalBytes > 0)
    parts.push(percent(bytes, totalBytes));
  if (bytes !== undefined && rate !== undefined) parts.push(`${formatBytes(rate)}/s`);
  const left = timeLeft(bytes, totalBytes, rate);
  if (left !== undefined) parts.push(left);
  return parts.join('  ');
}

/** `120 MiB / 1.0 GiB`, or only the first part if the total is unknown. */
export function formatAmount(bytes: number, totalBytes?: number): string {
  return totalBytes === undefined ? formatBytes(bytes) : `${formatBytes(bytes)} / ${formatBytes(totalBytes)}`;
}

/** Shows at most 99% before the end: the total is an estimate, because a database grows during the snapshot. */
function percent(bytes: number, totalBytes: number): string {
  const share = Math.floor((bytes * 100) / totalBytes);
  return `${bytes === totalBytes ? 100 : Math.min(99, share)}%`;
}

function timeLeft(bytes?: number, totalBytes?: number, rate?: number): string | undefined {
  if (bytes === undefined || totalBytes === undefined || rate === undefined) return undefined;
  if (rate < 1 || bytes >= totalBytes) return undefined;
  return `${formatDuration(((totalBytes - bytes) * 1000) / rate)} left`;
}
