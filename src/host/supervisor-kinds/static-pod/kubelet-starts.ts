import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { whileLocked } from '../../../base/directory-lock.ts';
import { walDirOf } from '../../../etcd/data-directory/paths.ts';
import { hasLog } from '../../../etcd/wal/wal-entries.ts';
import { etcdOfManifest } from '../../discovery/pod-etcd.ts';
import { withConfiguredPaths } from '../../discovery/same-paths.ts';
import { readStaticPod } from '../../discovery/static-pods.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { ManifestFile } from '../../supervisor/parked-manifest.ts';
import { commonOptions } from '../common-options.ts';
import type { SectionOf, HostSections, KubeletStarts } from '../supervisor-kind.ts';
import { Kubelet } from './kubelet.ts';
import { SupervisedPod } from './supervised-pod.ts';

export function kubeletStarts(section: SectionOf<'static-pod'>, host: HostSections): KubeletStarts {
  const { manifest, controlPlane, kubeletUnit: unit } = section;
  return {
    unit,
    // A file that cannot be read exists.
    hasManifest: () =>
      readStaticPod(manifest).then(
        (pod) => pod !== undefined,
        () => true,
      ),
    isDown: async (signal) => (await new Kubelet(section).findProblem(signal)) !== undefined,
    usesOtherData: () => usesOtherData(manifest, host).catch(() => false),
    fenceBeforeStart: async (fence, context) => {
      const etcd = new SupervisedPod({ manifest, graceMs: 0 }, new Kubelet(section), context);
      const holdFile = new HoldFile(commonOptions(host).holdFile);
      // The agent can have the lock while it restarts the kubelet. It has parked the manifest then.
      if (!(await etcd.file.isInPlace())) return await etcd.file.isMoved();
      // An etcd whose files were removed can still serve the last copy of the data.
      if ((await etcd.processes()).length > 0) return false;
      await mkdir(dirname(holdFile.path), { recursive: true, mode: 0o700 });
      await whileLocked(dirname(holdFile.path), async () => {
        if ((await holdFile.owner()) === undefined) await holdFile.fence(fence);
        for (const path of [...controlPlane, manifest]) await new ManifestFile(path, context.log).block();
      });
      return true;
    },
  };
}

async function usesOtherData(manifest: string, { etcd }: HostSections): Promise<boolean> {
  const { dataDir, walDir } = await withConfiguredPaths(etcd, (await etcdOfManifest(manifest)).settings);
  return dataDir !== undefined && dataDir !== etcd.dataDir && (await hasLog(walDirOf({ dataDir, walDir })));
}
