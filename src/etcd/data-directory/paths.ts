import { join } from 'node:path';

// The paths in etcd's data directory (etcd: server/storage/datadir). Functions that end with `Of`
// start at the data directory. Those that end with `In` start at a member directory, which a
// restore stages or sets aside under another name.

/** The directories in which etcd stores its data on this host. */
export interface DataDirectories {
  readonly dataDir: string;
  /** etcd's `--wal-dir`. */
  readonly walDir?: string | undefined;
}

/** The data of one member, in use or set aside. */
export interface MemberPaths {
  /** The directory that contains `snap/db`. */
  readonly member: string;
  readonly wal: string;
}

export function memberDirOf(dataDir: string): string {
  return join(dataDir, 'member');
}

/** Returns the directory of the database and the raft snapshots. */
export function snapDirOf(dataDir: string): string {
  return snapDirIn(memberDirOf(dataDir));
}

export function databaseOf(dataDir: string): string {
  return databaseIn(memberDirOf(dataDir));
}

/** Returns the directory of the write-ahead log. */
export function walDirOf({ dataDir, walDir }: DataDirectories): string {
  return walDir ?? walDirIn(memberDirOf(dataDir));
}

/** Returns the paths of the data that etcd uses. */
export function memberPathsOf(directories: DataDirectories): MemberPaths {
  return { member: memberDirOf(directories.dataDir), wal: walDirOf(directories) };
}

/** Returns the directories in which no process may have files open while etcd is stopped. */
export function directoriesOf({ dataDir, walDir }: DataDirectories): string[] {
  return walDir === undefined ? [dataDir] : [dataDir, walDir];
}

export function snapDirIn(memberDir: string): string {
  return join(memberDir, 'snap');
}

export function databaseIn(memberDir: string): string {
  return join(snapDirIn(memberDir), 'db');
}

/** Returns the directory of the write-ahead log if etcd has no `--wal-dir`. */
export function walDirIn(memberDir: string): string {
  return join(memberDir, 'wal');
}
