import { dirname } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { shellWord } from '../../../base/text/shell-word.ts';
import { readFlags } from '../../discovery/launch/launch.ts';
import { etcdContainerOf, hostPathOf } from '../../discovery/pods/pod-manifest.ts';
import { listStaticPods, type StaticPod } from '../../discovery/pods/static-pods.ts';

/**
 * Returns the files from which the kubelet would start one of the supervised pods again: those with the
 * same name of the pod, or with an etcd on the same data.
 */
function secondManifestsIn(
  pods: readonly StaticPod[],
  supervised: readonly string[],
  dataDir: string,
): string[] {
  const own = pods.filter(({ manifest }) => supervised.includes(manifest));
  const hasOwnName = (pod: StaticPod): boolean =>
    own.some(({ name, namespace }) => name === pod.name && namespace === pod.namespace);
  return pods
    .filter((pod) => !own.includes(pod) && !pod.isParked && (hasOwnName(pod) || dataDirOf(pod) === dataDir))
    .map(({ manifest }) => manifest);
}

/** @throws {AgentError} `HOLD_UNSUPPORTED` */
export async function requireNoSecondManifest(supervised: readonly string[], dataDir: string): Promise<void> {
  const directories = new Set(supervised.map((manifest) => dirname(manifest)));
  const pods = (await Promise.all([...directories].map(listStaticPods))).flat();
  const second = secondManifestsIn(pods, supervised, dataDir);
  if (second.length === 0) return;
  throw new AgentError(
    'HOLD_UNSUPPORTED',
    `the kubelet also starts a pod from ${second.join(' and ')}, because it reads every file whose name does not begin with a dot. Run \`mv ${second.map(shellWord).join(' ')} /root/\``,
  );
}

function dataDirOf(pod: StaticPod): string | undefined {
  const container = etcdContainerOf(pod);
  if (container === undefined) return undefined;
  const inside = readFlags(container.argv).get('data-dir') ?? container.environment['ETCD_DATA_DIR'];
  return inside === undefined ? undefined : hostPathOf(container, inside);
}
