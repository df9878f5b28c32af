import { repeat } from '../../../base/repeat.ts';
import { etcdOfManifest, type PodEtcd } from '../../discovery/pod-etcd.ts';
import type { SupervisorContext } from '../../supervisor/supervisor.ts';

const LOOK_MS = 60_000;

/**
 * Calls `keepProgram` now and after each change of the image, until `signal` aborts: the copy of etcd must
 * exist before etcd fails. Repeats a call that failed. Never rejects.
 */
export async function watchImage(
  manifest: string,
  keepProgram: (etcd: PodEtcd) => Promise<unknown>,
  { clock, log }: SupervisorContext,
  signal: AbortSignal,
): Promise<void> {
  let keptImage: string | undefined;
  const step = async (): Promise<void> => {
    const etcd = await etcdOfManifest(manifest);
    if (etcd.staticPod.image !== keptImage) await keepProgram(etcd);
    keptImage = etcd.staticPod.image;
  };
  await repeat({ what: 'keep a copy of etcd and etcdctl', everyMs: LOOK_MS, step }, { clock, log }, signal)
    .ended;
}
