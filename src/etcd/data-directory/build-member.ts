import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { syncDirectory, writeDurably } from '../../base/files/durable-file.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { openPageFile } from '../bbolt/page-file.ts';
import { rewriteDatabase } from '../bbolt/rewrite-database.ts';
import { writeChanges } from '../bbolt/write-changes.ts';
import { readKeyspaceFacts, type KeyspaceFacts } from '../mvcc/buckets/keyspace-facts.ts';
import { readLeases } from '../mvcc/buckets/stored-leases.ts';
import { encodeRaftSnapshot, raftSnapshotName } from '../wal/write/raft-snapshot.ts';
import { writeLog } from '../wal/write/write-log.ts';
import { changeDatabase, type RestoredContent } from './change-database.ts';
import { cutDatabase } from './cut-database.ts';
import { readDowngrade } from './downgrade.ts';
import { keepMembership, type MembershipToKeep } from './keep-membership.ts';
import { databaseOf, memberDirOf, snapDirOf, walDirOf } from './paths.ts';
import { identifyCluster, type NewCluster } from './restored-cluster.ts';

export interface MemberToBuild {
  /** Contains only `member/snap/db`, which is a verified snapshot. A trailer is removed. */
  readonly dataDir: string;
  /** The directory for the write-ahead log. Default: `member/wal` in the data directory. */
  readonly walDir?: string | undefined;
  readonly name: string;
  readonly cluster: NewCluster;
  /** See `RestoredContent`. */
  readonly raiseRevisionTo?: number | undefined;
}

/** Facts about the new database. */
export type BuiltMember = KeyspaceFacts;

/**
 * Makes a snapshot the data directory of a restored member, for etcd 3.4 and later. Changes the file in place: writes a few
 * pages, the log and the raft snapshot, and syncs all of it. After a crash at any time, the same call completes the work.
 *
 * Blocks. Use it only in worker threads.
 *
 * @returns The facts about the new database, read from the file.
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`, `FILE_UNREADABLE`; `PLAN_MISMATCH` for a member that
 *   is not in the cluster; the errors of the file system. Then the data directory is incomplete: do not start etcd on it.
 */
async function buildMember({
  dataDir,
  walDir = walDirOf({ dataDir }),
  name,
  cluster,
  raiseRevisionTo,
}: MemberToBuild): Promise<BuiltMember> {
  const { clusterId, members } = identifyCluster(cluster);
  const memberId = members.find((member) => member.name === name)?.id;
  if (memberId === undefined)
    throw new AgentError('PLAN_MISMATCH', `the restored cluster has no member ${name}`);
  const snapDir = snapDirOf(dataDir);
  const database = databaseOf(dataDir);
  changeFile(database, { members, raiseRevisionTo });
  await writeDurably(join(snapDir, raftSnapshotName(members)), (file) =>
    file.writeFile(encodeRaftSnapshot(members)),
  );
  await mkdir(walDir, { recursive: true, mode: 0o700 });
  await writeLog(walDir, { memberId, clusterId, members });
  for (const directory of [memberDirOf(dataDir), dataDir]) await syncDirectory(directory);
  using restored = openPageFile(database);
  return readKeyspaceFacts(restored);
}

function changeFile(path: string, content: Parameters<typeof changeDatabase>[1]): void {
  using file = openPageFile(path);
  writeChanges(path, changeDatabase(file, content));
}

/** The jobs that run in worker threads. */
export const MEMBER_JOBS = {
  'build-member': (member: MemberToBuild) => buildMember(member),
  'keep-membership': (membership: MembershipToKeep) => {
    keepMembership(membership);
  },
  'restore-database': ({ path, ...content }: RestoredContent & { readonly path: string }) => {
    changeFile(path, content);
  },
  'cut-database': cutDatabase,
  'rewrite-database': rewriteDatabase,
  'read-lease-ids': ({ path }: { readonly path: string }) => {
    using file = openPageFile(path);
    return [...readLeases(file).keys()];
  },
  'read-downgrade': ({ path }: { readonly path: string }) => {
    using file = openPageFile(path);
    return readDowngrade(file);
  },
} as const satisfies Record<string, RunJob>;
