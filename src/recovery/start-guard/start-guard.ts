import { join } from 'node:path';
import { pathExists } from '../../base/files/directories.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { databaseIn, memberPathsOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import { hasLog } from '../../etcd/wal/records/wal-entries.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import type { EmptyStartGuard } from './empty-start-guard.ts';

interface StartGuard {
  readonly directories: DataDirectories;
  readonly stateDir: string;
  readonly history: Pick<LineageRecord, 'clusterId' | 'generations'>;
  /** Whether a restore or a rejoin holds etcd. It checks the data itself. */
  readonly isHeld: () => Promise<boolean>;
  readonly emptyStart: Pick<EmptyStartGuard, 'reason'>;
}

/** Records that a restore or a rejoin has changed this host. Then etcd must not start on unknown data. */
export async function markChanged(stateDir: string): Promise<void> {
  if (!(await isChanged(stateDir))) await writeTextDurably(markOf(stateDir), '');
}

export async function isChanged(stateDir: string): Promise<boolean> {
  return await pathExists(markOf(stateDir));
}

function markOf(stateDir: string): string {
  return join(stateDir, 'changed-by-operation');
}

/**
 * Returns the reason why etcd must not start on the present data, or `undefined` if it may start.
 * Without data, the peers must have confirmed that this host is new. After a restore or rejoin, the
 * data must also be complete and belong to a known cluster.
 */
export async function reasonNotToStart({
  directories: places,
  stateDir,
  history,
  isHeld,
  emptyStart,
}: StartGuard): Promise<string | undefined> {
  const { member, wal } = memberPathsOf(places);
  if (!(await hasLog(wal))) return await emptyStart.reason();
  if (!(await pathExists(member))) return `${member} is missing, but ${wal} has a write-ahead log`;
  if (!(await isChanged(stateDir)) || (await isHeld())) return undefined;
  if (!(await pathExists(databaseIn(member)))) return `${member} has no database (snap/db)`;
  const identity = await localIdentity(places, new AbortController().signal);
  if (identity === undefined) return `the member ID in the write-ahead log of ${member} cannot be read`;
  const { clusterId, generations } = history;
  const known = [clusterId, ...generations.flatMap((one) => [one.clusterId, one.parentClusterId])];
  // Without a known cluster there is nothing to compare with.
  if (known.every((id) => id === undefined) || known.includes(identity.clusterId)) return undefined;
  return `${member} belongs to cluster ${identity.clusterId}, which is unknown on this host (last cluster: ${clusterId ?? 'none'})`;
}
