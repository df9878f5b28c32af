import { chown, lstat, realpath } from 'node:fs/promises';
import { ifPresent } from '../../../base/files/if-present.ts';
import { adoptTree } from '../../../etcd/data-directory/ownership.ts';
import { memberDirOf, type DataDirectories } from '../../../etcd/data-directory/paths.ts';
import { etcdContainerOf } from '../../discovery/pod-manifest.ts';
import { readStaticPod } from '../../discovery/static-pods.ts';

/**
 * Gives the data to the user of etcd's pod, if that is not root. The agent joins a cluster as root,
 * and the kubelet makes a missing directory as root. etcd must be stopped.
 */
export async function giveDataToPod(options: DataDirectories & { readonly manifest: string }): Promise<void> {
  const pod = await readStaticPod(options.manifest);
  const user = pod && etcdContainerOf(pod)?.user;
  if (user === undefined) return;
  await ifPresent(chown(options.dataDir, user.uid, user.gid));
  // That user can replace `member` with a link, but not the configured directories.
  const wal = options.walDir === undefined ? [] : [await realpath(options.walDir)];
  for (const path of [memberDirOf(options.dataDir), ...wal])
    if ((await ifPresent(lstat(path)))?.isDirectory() === true) await adoptTree(path, user, 0o700);
}
