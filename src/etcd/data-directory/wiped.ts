import { pathExists } from '../../base/files/directories.ts';
import { findBucket, rootBucket } from '../bbolt/bucket.ts';
import { readLiveFile } from '../bbolt/read-live-file.ts';
import { hasLog } from '../wal/wal-entries.ts';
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

export function wipedText({ member }: MemberPaths): string {
  return `this host is wiped: ${member} has no data of etcd`;
}
