import { stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { isOfDistribution } from '../launch/distributions.ts';
import { readLongFlags } from '../launch/launch.ts';
import { readKubelet } from './kubelet.ts';
import { etcdContainerOf } from './pod-manifest.ts';
import { listStaticPods, readStaticPod, type StaticPod } from './static-pods.ts';

/**
 * Finds the manifest from which the kubelet of this host starts etcd. Returns `undefined` if there is none.
 *
 * @throws {AgentError} `ETCD_AMBIGUOUS` for several, if none has kubeadm's name; `FILE_UNREADABLE`, also for a damaged
 *   etcd.yaml.
 */
export async function findEtcdManifest(): Promise<string | undefined> {
  const { staticPodPath } = await readKubelet();
  if (isOfDistribution([staticPodPath])) return undefined;
  const usual = join(await directoryOf(staticPodPath), 'etcd.yaml');
  // A directory that this user cannot list can be on a worker node, beside an etcd that systemd runs.
  const pods = await podsAt(staticPodPath).catch(() => undefined);
  if (pods === undefined) return undefined;
  const found = pods.filter((pod) => etcdContainerOf(pod) !== undefined).map(({ manifest }) => manifest);
  if (found.includes(usual)) return usual;
  // The list leaves out a file that cannot be read. This call says why.
  if (process.geteuid?.() === 0) await readStaticPod(usual);
  if (found.length < 2) return found[0];
  const message = `${found.length} manifests start etcd on this host: ${found.join(', ')}. Move each copy out of that directory, or choose one with \`--manifest\``;
  throw new AgentError('ETCD_AMBIGUOUS', message);
}

/** Returns why a control plane node has no manifest of etcd, or `undefined` if this host is no such node. */
export async function explainMissingManifest(): Promise<string | undefined> {
  const { staticPodPath, pid, configFiles } = await readKubelet();
  if (pid === undefined && configFiles.length === 0) return undefined;
  const pods = await podsAt(staticPodPath).catch(() => undefined);
  if (pods === undefined) return `this user cannot read the static pods in ${staticPodPath}`;
  const servers = pods
    .flatMap(({ containers }) => containers)
    .filter(({ argv }) => basename(argv[0] ?? '') === 'kube-apiserver')
    .map(({ argv }) => readLongFlags(argv).get('etcd-servers'))[0];
  const found = `${staticPodPath} has no manifest of etcd`;
  if (servers !== undefined && !/\/\/(127\.0\.0\.1|localhost|\[::1\]):/.test(servers))
    return `${found}, and the API server uses ${servers}. Run this command on those hosts`;
  return `${found}. Run this command on a control plane node. If you moved etcd.yaml away, put it back first`;
}

/** `staticPodPath` can name a single file. */
async function podsAt(path: string): Promise<StaticPod[]> {
  const directory = await directoryOf(path);
  const pods = await listStaticPods(directory);
  return directory === path ? pods : pods.filter(({ manifest }) => manifest === path);
}

async function directoryOf(path: string): Promise<string> {
  return (await stat(path).catch(() => undefined))?.isFile() === true ? dirname(path) : path;
}
