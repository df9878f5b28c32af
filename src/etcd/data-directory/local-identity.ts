import { AgentError } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import { readLogIdentity } from '../wal/read/read-identity.ts';
import { hasWalEntries } from '../wal/records/wal-entries.ts';
import { memberDirOf, walDirOf, type DataDirectories } from './paths.ts';

/** Whether this host has data of an etcd member, readable or not. */
export async function hasEtcdData({ dataDir, walDir }: DataDirectories): Promise<boolean> {
  if (await pathExists(memberDirOf(dataDir))) return true;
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
