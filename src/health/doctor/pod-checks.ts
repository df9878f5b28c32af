import { basename, dirname, join } from 'node:path';
import { freeSpaceBytes } from '../../base/disks/free-space.ts';
import { namesIn, pathExists } from '../../base/files/directories.ts';
import { listSetAside } from '../../etcd/data-directory/list-set-aside.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { findNeededFiles } from '../../host/discovery/pods/control-plane-files.ts';
import { findKeptEtcdctl } from '../../host/discovery/pods/kept-program.ts';
import { otherEtcdManifests, parkedManifestsIn } from '../../host/discovery/pods/static-pods.ts';
import { kubeletDropInPath } from '../../host/install/host-files.ts';
import { commonOptions } from '../../host/supervisor-kinds/common-options.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { etcdctlCommand } from '../advice/commands/etcdctl-command.ts';
import { ok, skipped, type Check, type CheckId } from './checks/check.ts';
import {
  checkFounding,
  checkNeededFiles,
  checkOtherManifests,
  checkParked,
  checkUpgradeCopies,
} from './checks/pod.ts';
import type { CheckGroup, DoctorContext } from './context.ts';

type PodConfig = Pick<Config, 'agent' | 'etcd' | 'supervisor' | 'snapshots'>;

/** The checks of a static pod that `lifeboat status` shows, too. */
export function earlyPodSteps(config: PodConfig): CheckGroup[] {
  return [
    podStep('pod.manifest', config, async (manifest) =>
      checkOtherManifests(manifest, await otherEtcdManifests(manifest)),
    ),
    podStep('pod.founding', config, async () => {
      const dropIn = kubeletDropInPath(configuredKind(config).kubelet?.unit ?? '');
      return checkFounding(dropIn, await pathExists(dropIn));
    }),
    podStep('pod.files', config, async (manifest) =>
      checkNeededFiles(await findNeededFiles(manifest), config.snapshots.include),
    ),
  ];
}

/** The other checks of a static pod. */
export function podSteps(context: DoctorContext): CheckGroup[] {
  const { config } = context;
  return [
    parkedStep(context),
    podStep('pod.etcdctl', config, async () => {
      const etcdctl = await findKeptEtcdctl(config.agent.stateDir);
      return etcdctl === undefined
        ? skipped('pod.etcdctl', 'the agent has no copy of etcdctl')
        : ok('pod.etcdctl', `for etcdctl, type \`${etcdctlCommand({ ...config.etcd, etcdctl })}\``);
    }),
    podStep('pod.upgrade', config, async (manifest, signal) => {
      const { dataDir } = config.etcd;
      const backupDir = join(manifest, '../../tmp');
      const backups = (await namesIn(backupDir)).filter((name) => name.startsWith('kubeadm-backup-etcd-'));
      return checkUpgradeCopies({
        setAside: await listSetAside([dataDir], signal),
        backupDir,
        freeBytes: await freeSpaceBytes(backupDir),
        copied: await listSetAside(
          backups.map((name) => join(backupDir, name, basename(dataDir))),
          signal,
        ),
      });
    }),
  ];
}

function parkedStep({ config, agent }: DoctorContext): CheckGroup {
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
