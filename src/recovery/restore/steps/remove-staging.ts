import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pathExists, removeIfEmpty } from '../../../base/files/directories.ts';
import { syncDirectory } from '../../../base/files/durable-file.ts';
import { closePrivateDirectory } from '../../../base/files/private-directory.ts';
import { stagingRootsOf, type HostLayout } from '../operation/layout.ts';
import type { HostContext } from './host-context.ts';
import type { Step } from './step.ts';

export function removeStaging({ layout, host }: HostContext): Step[] {
  return [
    {
      name: 'remove-staging',
      isDone: async () =>
        !(await pathExists(layout.staging)) &&
        (layout.wal === undefined || !(await pathExists(layout.wal.staging))),
      run: async () => {
        const madeDataDir = await pathExists(join(layout.staging, 'made-data-dir'));
        // Sync only after everything is removed. If an earlier sync failed, `isDone` would miss the
        // rest.
        if (layout.wal !== undefined) {
          await rm(layout.wal.staging, { recursive: true, force: true });
          // An undo takes its WAL files from this directory, which is outside the staging
          // directory.
          await removeIfEmpty(layout.wal.staged);
        }
        await rm(layout.stagedDataDir, { recursive: true, force: true });
        await rm(layout.staging, { recursive: true, force: true });
        for (const root of stagingRootsOf(layout)) {
          await closePrivateDirectory(root);
          await removeIfEmpty(root);
        }
        if (madeDataDir && host.found === 'absent') await removeIfEmpty(layout.dataDir);
        await syncDirectories(layout);
      },
      syncEffect: () => syncDirectories(layout),
    },
  ];
}

async function syncDirectories({ dataDir, wal }: HostLayout): Promise<void> {
  for (const directory of [dataDir, ...(wal === undefined ? [] : [wal.dir])])
    if (await pathExists(directory)) await syncDirectory(directory);
}
