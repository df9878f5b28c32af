import { lstat, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import { walDirOf } from '../../../etcd/data-directory/paths.ts';
import { readLogIdentity } from '../../../etcd/wal/read/read-identity.ts';
import type { LogIdentity } from '../../../etcd/wal/records/record-data.ts';

interface RemarkInput {
  readonly dataDir: string;
  /** The separate WAL directory, if etcd uses one. */
  readonly walDir?: string;
  readonly etcd: Pick<EtcdClient, 'holdsV2Keys'>;
  /** The etcd version, if the member is reachable. */
  readonly version: string | undefined;
}

/**
 * Returns remarks about this host that do not prevent a restore, but that the operator must know
 * before one. Changes nothing.
 */
export async function findRemarks(host: RemarkInput, signal: AbortSignal): Promise<string[]> {
  const found = await Promise.all([v2Remark(host, signal), walRemark(host)]);
  return found.filter((remark) => remark !== undefined);
}

/** Returns a remark if etcd has keys of the v2 API. etcd 3.6 removed the v2 store. */
async function v2Remark({ etcd, version }: RemarkInput, signal: AbortSignal): Promise<string | undefined> {
  if (version === undefined || !/^3\.[0-5]\./.test(version)) return undefined;
  let holds: boolean;
  try {
    holds = await etcd.holdsV2Keys(signal);
  } catch {
    signal.throwIfAborted();
    // Do not refuse a plan because this request failed. The manual describes this limit.
    return undefined;
  }
  return holds
    ? 'etcd has keys of the v2 API. Snapshots do not contain them: after the restore they exist only in the set-aside data'
    : undefined;
}

/**
 * Returns a remark if the WAL directory is a link or a mount point that etcd does not know about.
 * After the restore, the new WAL is not on that disk.
 */
async function walRemark({ dataDir, walDir }: RemarkInput): Promise<string | undefined> {
  if (walDir !== undefined) return undefined;
  const wal = walDirOf({ dataDir });
  const found = await ifPresent(stat(wal));
  if (found === undefined) return undefined;
  const isLink = (await lstat(wal)).isSymbolicLink();
  const isMount = found.dev !== (await stat(dirname(wal))).dev;
  if (!isLink && !isMount) return undefined;
  const where = isLink ? `a link to ${await realpath(wal)}` : 'a mount point';
  return `${wal} is ${where}. It stays with the set-aside data, and the new WAL is a plain directory in the data directory`;
}

interface UnreachableMember {
  readonly dataDir: string;
  readonly walDir?: string;
  /** The cluster that the agent last saw its member in. */
  readonly lastSeen: string | undefined;
}

export interface ClusterOfHost {
  readonly clusterId?: string;
  /** The member ID in the data of the host. `undefined` if the host has no readable data. */
  readonly memberId?: string;
  /** A remark for the operator before a restore. */
  readonly remark?: string;
}

/**
 * Returns the cluster of a host whose etcd is unreachable. Reads the cluster ID from the WAL. If
 * the WAL is missing or unreadable, returns the cluster in which the agent last saw the member.
 */
export async function readOwnCluster(host: UnreachableMember, signal: AbortSignal): Promise<ClusterOfHost> {
  const { dataDir, walDir, lastSeen } = host;
  const directory = walDirOf({ dataDir, walDir });
  let identity: LogIdentity;
  try {
    identity = await readLogIdentity(directory, signal);
  } catch (error) {
    if (!(error instanceof AgentError) || error.code === 'CANCELLED') throw error;
    return lastSeen === undefined ? {} : { clusterId: lastSeen };
  }
  const { clusterId, memberId } = identity;
  if (lastSeen === undefined || lastSeen === clusterId) return { clusterId, memberId };
  return {
    clusterId,
    memberId,
    remark: `the WAL in ${directory} belongs to cluster ${clusterId}, but the agent last saw this member in cluster ${lastSeen}`,
  };
}
