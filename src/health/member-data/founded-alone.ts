import { join } from 'node:path';
import { pathExists } from '../../base/files/directories.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { readLiveFile } from '../../etcd/bbolt/read-live-file.ts';
import { databaseIn, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { readMembership } from '../../etcd/mvcc/buckets/membership.ts';
import { isRequestAfter, readFounding } from '../../etcd/wal/read/read-beginning.ts';
import { readLogIdentity } from '../../etcd/wal/read/read-identity.ts';
import type { StoredMember } from '../../formats/cluster/etcd-member.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import { findLogStart } from './refilled-log.ts';

export interface ConfiguredMember {
  readonly memberName: string;
  readonly peerUrls: readonly string[];
}

/**
 * Whether the etcd of this host created this data on an empty disk, as a cluster that never had
 * another member. A restore with etcd's tool, `--force-new-cluster` and the removal of members all
 * leave other data. False if the files cannot be read, and after `keepFoundedCluster`.
 */
export async function isFoundedAlone(
  files: MemberPaths,
  own: ConfiguredMember,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const { members, removedMemberIds } = readLiveFile(databaseIn(files.member), readMembership);
    const [member] = members;
    if (member === undefined || members.length > 1 || removedMemberIds.length > 0) return false;
    if (!mayBeOwn(member, own)) return false;
    // A new member that replays the log of its cluster also passes through a list of one.
    if (member.id !== (await readLogIdentity(files.wal, signal)).memberId) return false;
    return !(await pathExists(markOf(files))) && (await readFounding(files.wal, signal)) !== undefined;
  } catch {
    signal.throwIfAborted();
    return false;
  }
}

/**
 * Whether etcd founded this log on an empty disk after the agent had recorded another one. Data
 * that was put back began earlier, and restored data begins with a snapshot.
 */
export async function isFoundedAgain(
  walDir: string,
  { logStart: known }: Pick<LineageRecord, 'logStart'>,
  signal: AbortSignal,
): Promise<boolean> {
  if (known?.seenAt === undefined || (await findLogStart(walDir, signal))?.term !== 1) return false;
  const found = await readFounding(walDir, signal).catch(() => undefined);
  if (found === undefined) return false;
  const { origin, requestId } = found;
  if (origin === undefined) return true;
  return (
    origin !== known.origin && requestId !== undefined && isRequestAfter(requestId, Date.parse(known.seenAt))
  );
}

/** False for data that was copied from elsewhere. etcd can spell the host of its URL differently than the agent. */
function mayBeOwn({ name, peerUrls }: StoredMember, own: ConfiguredMember): boolean {
  const portOf = (url: string): string | undefined => /:(\d+)\/?$/.exec(url)?.[1];
  return own.peerUrls.some((ownUrl) =>
    peerUrls.some((url) => url === ownUrl || (name === own.memberName && portOf(url) === portOf(ownUrl))),
  );
}

/** Records that the operator wants this cluster. The mark is among the data, so that it ends with it. */
export async function keepFoundedCluster(files: MemberPaths): Promise<void> {
  await writeTextDurably(markOf(files), '');
}

function markOf({ member }: MemberPaths): string {
  return join(member, 'lifeboat-new-cluster');
}
