import { lstat, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { pathExists } from '../../../base/files/directories.ts';
import { PARTIAL_SUFFIX, removeDurably } from '../../../base/files/durable-file.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { isSnapshotId } from '../../../formats/snapshot/snapshot-manifest.ts';
import { INCLUDED_FILE } from './included-file.ts';

/** Subdirectory for unfinished downloads from other hosts. */
export const INCOMING = 'incoming';
export const MANIFEST_FILE = 'manifest.json';
/** In a draft: see `DurableCopy`. */
export const COPY_FILE = 'copy.json';
/** Suffix of a snapshot that is being removed. */
export const REMOVING_SUFFIX = '.removing';

const KEEP_DOWNLOADS_MS = 24 * 60 * 60 * 1000;

/**
 * Removes the leftovers of a crash from a snapshot directory: drafts, partly removed snapshots,
 * snapshots without a manifest, and downloads that did not continue for a day. Other files stay, also
 * drafts with a `DurableCopy`.
 *
 * @returns The removed names, for the log.
 */
export async function removeLeftovers(directory: string, clock: Clock): Promise<string[]> {
  const removed: string[] = [];
  for (const name of await readdir(directory)) {
    if (!(await isLeftover(directory, name))) continue;
    await removeDurably(join(directory, name));
    removed.push(name);
  }
  for (const name of await readdir(join(directory, INCOMING))) {
    const { mtimeMs } = await stat(join(directory, INCOMING, name));
    // A time far in the future comes from a clock that was ahead.
    if (Math.abs(clock.now() - mtimeMs) < KEEP_DOWNLOADS_MS) continue;
    await removeDurably(join(directory, INCOMING, name));
    removed.push(join(INCOMING, name));
  }
  return removed;
}

/** Also removes unfinished files from a complete snapshot. */
async function isLeftover(directory: string, name: string): Promise<boolean> {
  if (name.endsWith(REMOVING_SUFFIX)) return true;
  if (name.endsWith(PARTIAL_SUFFIX)) {
    const isDraft = (await lstat(join(directory, name))).isDirectory();
    return !isDraft || !(await pathExists(join(directory, name, COPY_FILE)));
  }
  if (!isSnapshotId(name)) return false;
  for (const file of [MANIFEST_FILE, INCLUDED_FILE]) {
    const unfinished = join(directory, name, file + PARTIAL_SUFFIX);
    if (await pathExists(unfinished)) await removeDurably(unfinished);
  }
  return !(await pathExists(join(directory, name, MANIFEST_FILE)));
}
