import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { namesIn, pathExists } from '../../base/files/directories.ts';
import { findBucket, rootBucket } from '../bbolt/bucket.ts';
import { lastKey } from '../bbolt/cursor.ts';
import { readLiveFile } from '../bbolt/read-live-file.ts';
import { readLogStart } from '../wal/read/read-start.ts';
import { hasLog, isWalEntry } from '../wal/records/wal-entries.ts';
import { databaseIn, type MemberPaths } from './paths.ts';

/**
 * Whether a member has neither a log nor keys. etcd creates its database before it asks the other members, so a start
 * on an empty disk that they refuse leaves one without buckets. Files that cannot be read may have data.
 */
export async function isWiped({ member, wal }: MemberPaths): Promise<boolean> {
  try {
    if (await hasLog(wal)) return false;
    const database = databaseIn(member);
    if (!(await pathExists(database))) return true;
    return readLiveFile(database, (file) => findBucket(rootBucket(file), 'key') === undefined);
  } catch {
    return false;
  }
}

/**
 * Whether a member has only what etcd writes by itself on an empty disk: a log that no leader has
 * written to, and no keys. Restored data is never blank. Files that cannot be read may have data.
 */
export async function hasBlankLog({ member, wal }: MemberPaths): Promise<boolean> {
  try {
    if ((await readLogStart(wal, new AbortController().signal))?.isBlank !== true) return false;
    return readLiveFile(databaseIn(member), (file) => {
      const keys = findBucket(rootBucket(file), 'key');
      return keys === undefined || lastKey(keys) === undefined;
    });
  } catch {
    return false;
  }
}

/** etcd founds a cluster only if it finds no log. Leaves all other data. etcd must be stopped. */
export async function removeBlankLog(files: MemberPaths): Promise<void> {
  if (!(await hasBlankLog(files))) return;
  for (const name of (await namesIn(files.wal)).filter(isWalEntry)) await rm(join(files.wal, name));
  await rm(databaseIn(files.member));
}

export function wipedText({ member }: MemberPaths): string {
  return `this host is wiped: ${member} has no data of etcd`;
}
