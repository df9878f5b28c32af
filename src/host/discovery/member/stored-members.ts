import { openPageFile } from '../../../etcd/bbolt/page-file.ts';
import { databaseOf } from '../../../etcd/data-directory/paths.ts';
import { readMembership, type Membership } from '../../../etcd/mvcc/buckets/membership.ts';

/** Reads the members from the database of an etcd that does not answer. `undefined` if it is missing, damaged or empty. */
export function readStoredMembers(dataDir: string): Membership['members'] | undefined {
  try {
    using file = openPageFile(databaseOf(dataDir));
    const { members } = readMembership(file);
    return members.length === 0 ? undefined : members;
  } catch {
    // The caller says that the members are unknown.
    return undefined;
  }
}
