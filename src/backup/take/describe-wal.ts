import type { WalFacts } from '../../etcd/wal/read-wal.ts';
import type { LogIdentity } from '../../etcd/wal/record-data.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import type { WalBeside } from './wal-beside.ts';

export interface CopyBesideWal {
  /** Raft index of the newest entry in the copied database. */
  readonly consistentIndex: number | undefined;
  /** From the status of the member, if it responded. */
  readonly status: LogIdentity | undefined;
  /** No process had the files open. */
  readonly isOffline: boolean;
}

/** Facts from the WAL about the copied database, as manifest fields. */
export type WalDescription = Pick<SnapshotManifest, 'clusterId' | 'memberId' | 'walEntriesNewer' | 'note'>;

/**
 * Returns the identity of the member, if its status is unknown, and the number of WAL entries that
 * the copy does not contain. If the WAL belongs to another member or database, returns only a note.
 */
export function describeWal(wal: WalBeside, copy: CopyBesideWal): WalDescription {
  const { identity, facts, problem } = wal;
  const mismatch = mismatchOf(wal, copy);
  if (mismatch !== undefined) return { note: mismatch };
  const member = copy.status === undefined ? identity : undefined;
  if (facts !== undefined) return { ...member, ...missingEntries(facts, copy) };
  return { ...member, ...noteOf(problem && `Cannot read the WAL: ${problem.message}.`) };
}

function missingEntries(
  { lastIndex, snapshotIndex, torn }: WalFacts,
  { consistentIndex, isOffline }: CopyBesideWal,
): Pick<WalDescription, 'walEntriesNewer' | 'note'> {
  // Without a consistent index, the database contains nothing newer than the raft snapshot in the
  // WAL.
  return {
    walEntriesNewer: lastIndex - (consistentIndex ?? snapshotIndex),
    ...noteOf(isOffline && torn !== undefined ? describeTornEnd(torn) : undefined),
  };
}

/** Returns a note if the WAL does not belong to the copied database. */
function mismatchOf(
  { directory, identity, facts }: WalBeside,
  { status, consistentIndex }: CopyBesideWal,
): string | undefined {
  if (identity !== undefined && status !== undefined && !isSame(identity, status)) {
    return `The WAL in ${directory} belongs to ${nameOf(identity)}, but this is ${nameOf(status)}. Check etcd.walDir in the configuration.`;
  }
  if (facts === undefined || consistentIndex === undefined || facts.lastIndex >= consistentIndex)
    return undefined;
  return `The WAL in ${directory} ends at entry ${facts.lastIndex}, but the database contains entry ${consistentIndex}. Check etcd.walDir in the configuration.`;
}

function isSame(one: LogIdentity, other: LogIdentity): boolean {
  return one.memberId === other.memberId && one.clusterId === other.clusterId;
}

function nameOf({ memberId, clusterId }: LogIdentity): string {
  return `member ${memberId} of cluster ${clusterId}`;
}

function describeTornEnd({ segment, offset }: NonNullable<WalFacts['torn']>): string {
  return `The last record of the WAL is incomplete, at byte ${offset} of ${segment}. etcd drops it at its next start.`;
}

function noteOf(note: string | undefined): Pick<SnapshotManifest, 'note'> {
  return note === undefined ? {} : { note };
}
