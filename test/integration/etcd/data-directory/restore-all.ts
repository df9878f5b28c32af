import { copyFile, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { memberBuilder } from '../../../../src/etcd/data-directory/member-builder.ts';
import type { EtcdMembers } from '../../../support/etcd/etcd-members.ts';
import { bundledThread } from '../../../support/thread-programs.ts';

const NEVER = new AbortController().signal;
const build = memberBuilder(bundledThread);

interface Restore {
  readonly snapshotPath: string;
  readonly token: string;
  readonly raiseRevisionTo?: number | undefined;
}

/** Replaces the data of the first three members by the snapshot. Removes the data of all others. */
export async function restoreAll(
  { members }: Pick<EtcdMembers, 'members'>,
  { snapshotPath, token, raiseRevisionTo }: Restore,
): Promise<void> {
  for (const { dataDir } of members) await rm(dataDir, { recursive: true, force: true });
  const restored = members.slice(0, 3);
  const cluster = { token, members: restored.map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })) };
  for (const { name, dataDir } of restored) {
    await mkdir(join(dataDir, 'member', 'snap'), { recursive: true, mode: 0o700 });
    await copyFile(snapshotPath, join(dataDir, 'member', 'snap', 'db'));
    await build({ dataDir, name, cluster, raiseRevisionTo }, NEVER);
  }
}
