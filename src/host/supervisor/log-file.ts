import { open, rename } from 'node:fs/promises';
import { sizeOf } from '../../base/files/if-present.ts';

const ROTATE_ABOVE_BYTES = 64 * 1024 * 1024;
const TAIL_BYTES = 64 * 1024;
const TAIL_LINES = 40;

/**
 * Renames a log file above the size limit to `<path>.1`, and replaces an older one. Call it only
 * while no process writes to the log.
 */
export async function rotateLog(path: string, aboveBytes = ROTATE_ABOVE_BYTES): Promise<void> {
  if ((await logSizeBytes(path)) > aboveBytes) await rename(path, `${path}.1`);
}

/** Returns 0 for a missing file. */
export async function logSizeBytes(path: string): Promise<number> {
  return (await sizeOf(path)) ?? 0;
}

/** Returns the last 40 lines after `fromByte`, at most 64 KiB. Empty for a missing file. */
export async function lastLogLines(path: string, fromByte = 0): Promise<string> {
  const sizeBytes = await logSizeBytes(path);
  const start = Math.max(fromByte, sizeBytes - TAIL_BYTES);
  if (sizeBytes <= start) return '';
  const file = await open(path, 'r');
  try {
    const { buffer, bytesRead } = await file.read({
      buffer: Buffer.alloc(sizeBytes - start),
      position: start,
    });
    const lines = buffer.toString('utf8', 0, bytesRead).trimEnd().split('\n');
    // The first line may be incomplete.
    if (start > fromByte) lines.shift();
    return lines.slice(-TAIL_LINES).join('\n');
  } finally {
    await file.close();
  }
}
