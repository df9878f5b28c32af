import { dirname } from 'node:path';
import { pathExists } from '../../base/files/directories.ts';
import { walDirOf } from '../../etcd/data-directory/paths.ts';
import { readLogIdentity } from '../../etcd/wal/read-identity.ts';
import type { Config } from '../../host/config/config-schema.ts';
import { findNeededFiles } from '../../host/discovery/control-plane-files.ts';
import { clusterOfEmptyStart } from '../../host/discovery/empty-start.ts';
import { etcdOfManifest } from '../../host/discovery/pod-etcd.ts';
import { otherEtcdManifests, parkedManifestsIn } from '../../host/discovery/static-pods.ts';
import { commonOptions } from '../../host/supervisor-kinds/common-options.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { skipped, type Check, type CheckId } from './checks/check.ts';
import { checkFounding, checkNeededFiles, checkOtherManifests, checkParked } from './checks/pod.ts';
import type { CheckGroup, DoctorContext } from './context.ts';

type PodConfig = Pick<Config, 'agent' | 'etcd' | 'supervisor' | 'snapshots'>;

/** The checks of a static pod that `lifeboat status` shows, too. */
export function earlyPodSteps(config: PodConfig): CheckGroup[] {
  return [
    podStep('pod.manifest', config, async (manifest) =>
      checkOtherManifests(manifest, await otherEtcdManifests(manifest)),
    ),
    podStep('pod.founding', config, async (manifest, signal) => {
      const founded = clusterOfEmptyStart(await etcdOfManifest(manifest));
      const identity =
        founded === undefined
          ? undefined
          : await readLogIdentity(walDirOf(config.etcd), signal).catch(() => undefined);
      return checkFounding({ manifest, founded, present: identity?.clusterId });
    }),
    podStep('pod.files', config, async (manifest) =>
      checkNeededFiles(await findNeededFiles(manifest), config.snapshots.include),
    ),
  ];
}

export function parkedStep({ config, agent }: DoctorContext): CheckGroup {
  return podStep('pod.parked', config, async (manifest) => {
    // A hold can begin or end while the directory is read.
    const isHeld = (): Promise<boolean> => pathExists(commonOptions(config).holdFile);
    const wasHeld = await isHeld();
    const parked = await parkedManifestsIn(dirname(manifest));
    return checkParked(parked, wasHeld || (await isHeld()) || agent?.activeOperation !== undefined);
  });
}

function podStep(
  id: CheckId,
  config: PodConfig,
  check: (manifest: string, signal: AbortSignal) => Promise<Check>,
): CheckGroup {
  const { manifest } = configuredKind(config).etcdTarget;
  return {
    ids: [id],
    run: async (signal) => [
      manifest === undefined ? skipped(id, 'etcd is no static pod') : await check(manifest, signal),
    ],
  };
}
