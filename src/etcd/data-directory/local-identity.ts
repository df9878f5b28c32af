import { join } from 'node:path';
import { AgentError } from '../../base/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { MemberIdentity } from '../../formats/generation.ts';
import { readLogIdentity } from '../wal/read-identity.ts';
import { hasWalEntries } from '../wal/wal-entries.ts';

/** The directories in which etcd stores its data on this host. */
export interface DataDirectories {
  readonly dataDir: string;
  readonly walDir?: string;
}

/** Returns the directory of the write-ahead log. */
export function walDirOf({ dataDir, walDir }: DataDirectories): string {
  return walDir ?? join(dataDir, 'member', 'wal');
}

/** Returns the directories in which no process may have files open while etcd is stopped. */
export function directoriesOf({ dataDir, walDir }: DataDirectories): string[] {
  return walDir === undefined ? [dataDir] : [dataDir, walDir];
}

/** Whether this host has data of an etcd member, readable or not. */
export async function hasEtcdData({ dataDir, walDir }: DataDirectories): Promise<boolean> {
  if (await pathExists(join(dataDir, 'member'))) return true;
  return walDir !== undefined && (await hasWalEntries(walDir));
}

/**
 * Reads the cluster ID and member ID from the write-ahead log on this host. Returns `undefined` if
 * there is no readable log.
 *
 * @throws {AgentError} `CANCELLED`.
 */
export async function localIdentity(
  directories: DataDirectories,
  signal: AbortSignal,
): Promise<MemberIdentity | undefined> {
  try {
    const { clusterId, memberId } = await readLogIdentity(walDirOf(directories), signal);
    return { clusterId, memberId };
  } catch (error) {
    if (!(error instanceof AgentError) || error.code === 'CANCELLED') throw error;
    return undefined;
  }
}
