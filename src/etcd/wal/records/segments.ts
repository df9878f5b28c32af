import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { SEGMENT_NAME } from './wal-entries.ts';
import { unreadableWal } from './wal-errors.ts';

/**
 * Disk space for a new WAL. etcd preallocates two segments of 64 MB.
 */
export const WAL_BYTES = 160 * 1024 * 1024;

/** One file of a log, described by its name. */
export interface Segment {
  readonly path: string;
  /** Starts at 0 and increases by 1. */
  readonly sequence: number;
  /** The raft index of the first entry in this segment. */
  readonly firstIndex: number;
}

/**
 * Returns the segments of a log, oldest first. Ignores all other files.
 *
 * @throws {AgentError} `WAL_UNREADABLE`, also without any segment; `WAL_DAMAGED` when a segment in
 *   the middle is missing.
 */
export async function listSegments(directory: string): Promise<Segment[]> {
  let names: string[];
  try {
    names = await readdir(directory);
  } catch (cause) {
    throw unreadableWal(directory, cause);
  }
  const segments = names
    .map((name) => parseSegmentName(directory, name))
    .filter((segment) => segment !== undefined)
    .sort((a, b) => a.sequence - b.sequence);
  if (segments.length === 0) {
    throw new AgentError('WAL_UNREADABLE', `${directory} contains no WAL segment (*.wal)`);
  }
  refuseGaps(directory, segments);
  return segments;
}

/** Two writes within one tick of the file system's clock leave the same time. */
const SETTLED_MS = 2000;

/**
 * Returns a text that changes with each write to a log. `undefined` if it cannot tell, because a
 * segment has just changed or is gone.
 *
 * @throws {AgentError} The errors of `listSegments`.
 */
export async function stampOfLog(directory: string, nowMs = systemClock.now()): Promise<string | undefined> {
  const stamps: string[] = [];
  for (const { path } of await listSegments(directory)) {
    const file = await stat(path).catch(() => undefined);
    if (file === undefined || file.ctimeMs > nowMs - SETTLED_MS) return undefined;
    stamps.push([path, file.ino, file.size, file.ctimeMs].join(' '));
  }
  return stamps.join('\n');
}

function parseSegmentName(directory: string, name: string): Segment | undefined {
  const [, sequence, firstIndex] = SEGMENT_NAME.exec(name) ?? [];
  if (sequence === undefined || firstIndex === undefined) return undefined;
  return {
    path: join(directory, name),
    sequence: Number.parseInt(sequence, 16),
    firstIndex: Number.parseInt(firstIndex, 16),
  };
}

/** Refuses also two segments with the same sequence number. */
function refuseGaps(directory: string, segments: readonly Segment[]): void {
  let before: Segment | undefined;
  for (const segment of segments) {
    if (before !== undefined && segment.sequence !== before.sequence + 1) {
      throw new AgentError(
        'WAL_DAMAGED',
        `${directory}: segment ${segment.sequence} follows segment ${before.sequence}`,
        { details: { path: segment.path } },
      );
    }
    before = segment;
  }
}
