import { stat } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { namesIn } from '../../../base/files/directories.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import { isIncludablePath, MAX_INCLUDED_FILE_BYTES } from '../../../formats/snapshot/included-files.ts';
import { parseKubernetesFile } from '../../config/of-etcd/etcd-config-file.ts';
import { listLongFlags } from '../launch/launch.ts';
import { CONTROL_PLANE_PROGRAMS, isAddedPod, ownPathsOf } from './added-pods.ts';
import { etcdContainerOf, hostPathOf, type PodContainer } from './pod-manifest.ts';
import { listStaticPods, type StaticPod } from './static-pods.ts';

/** A file that a new control plane needs beside a snapshot, and that kubeadm cannot make again. */
export interface NeededFile {
  /** On the host. */
  readonly path: string;
  /** For example `--client-ca-file of kube-apiserver`. */
  readonly namedBy: string;
}

/** kubeadm makes these from the CAs, for each node. Logs are no settings. */
const NOT_NEEDED =
  /^(tls-(cert|private-key)-file|etcd-(cert|key)file|(kubelet|proxy)-client-.*|(authentication-|authorization-)?kubeconfig|.*log-(path|file|dir))$/;
const CA_OF_ETCD = /^(peer-)?trusted-ca-file$/;
/** The keys with which settings of the API server, and the kubeconfigs of its webhooks, name further files. */
const FILE_KEY =
  /^(path|kubeConfigFile|kubeconfig|certificate-authority|client-(certificate|key)|tokenFile)$/;
/** The certificates that the operating system trusts. */
const OF_SYSTEM = /^\/(etc\/(ssl\/certs|pki\/(tls\/certs|ca-trust))|usr\/share)\//;

/**
 * Returns the existing files that the flags of the control plane name, and the keys of its CAs. An external CA has no key
 * on the host. Also returns the manifests and the own files of added pods.
 *
 * @param manifest - That of etcd. The other pods are beside it, parked or not.
 * @throws {AgentError} `FILE_UNREADABLE` for the directory.
 */
export async function findNeededFiles(manifest: string): Promise<NeededFile[]> {
  const found = new Map<string, string>();
  const pods = await podsBeside(manifest);
  for (const pod of pods) {
    const etcd = etcdContainerOf(pod);
    for (const container of pod.containers) {
      const program = container === etcd ? 'etcd' : basename(container.argv[0] ?? '');
      for (const [flag, value] of listLongFlags(container.argv)) {
        const add = { container, found, namedBy: `--${flag} of ${program}` };
        // Some flags take a list, such as `a.crt,a.key:name`.
        if (isNeeded(program, flag))
          for (const path of value.split(/[,:](?!\/\/)/)) await addFile(path, flag, add);
      }
    }
  }
  for (const pod of pods.filter(isAddedPod)) await addOwnFiles(pod, found);
  return [...found].map(([path, namedBy]) => ({ path, namedBy })).sort((a, b) => (a.path < b.path ? -1 : 1));
}

function isNeeded(program: string, flag: string): boolean {
  return program === 'etcd'
    ? CA_OF_ETCD.test(flag)
    : CONTROL_PLANE_PROGRAMS.includes(program) && !NOT_NEEDED.test(flag);
}

/** Returns the manifests of a control plane node, without copies such as `kube-apiserver.yaml.bak`. */
export async function findManifests(manifest: string): Promise<string[]> {
  return (await podsBeside(manifest)).map((pod) => pod.manifest);
}

async function podsBeside(manifest: string): Promise<StaticPod[]> {
  return (await listStaticPods(dirname(manifest))).filter(
    (pod) =>
      pod.manifest === manifest ||
      (/\.(ya?ml|json)$/.test(pod.manifest) && etcdContainerOf(pod) === undefined),
  );
}

/** A directory with more files holds the data of a pod, not its configuration. */
const MAX_OWN_FILES = 32;

async function addOwnFiles(pod: StaticPod, found: Map<string, string>): Promise<void> {
  for (const own of [pod.manifest, ...ownPathsOf(pod)]) {
    // Elsewhere, a directory has the sockets or the data of the pod.
    const files = await smallFilesAt(own, own.includes('/etc/') ? 2 : 0);
    if (files.length <= MAX_OWN_FILES)
      for (const path of files) found.set(path, found.get(path) ?? `the static pod ${pod.name}`);
  }
}

async function smallFilesAt(path: string, depth: number): Promise<string[]> {
  const found = await stat(path).catch(() => undefined);
  if (found?.isFile() === true)
    return found.size <= MAX_INCLUDED_FILE_BYTES && isIncludablePath(path) ? [path] : [];
  const names = depth > 0 ? await namesIn(path).catch(() => []) : [];
  return (await Promise.all(names.map((name) => smallFilesAt(resolve(path, name), depth - 1)))).flat();
}

interface Search {
  readonly container: PodContainer;
  readonly namedBy: string;
  /** From the path on the host to `namedBy`. */
  readonly found: Map<string, string>;
}

async function addFile(inside: string, flag: string, search: Search): Promise<void> {
  const path = inside.startsWith('/') ? hostPathOf(search.container, inside) : undefined;
  if (path === undefined || search.found.has(path) || OF_SYSTEM.test(path)) return;
  if ((await stat(path).catch(() => undefined))?.isFile() !== true) return;
  search.found.set(path, search.namedBy);
  // No flag names the keys of etcd's CA and of the front proxy's CA. kubeadm keeps each beside its certificate.
  if (/ca-?file$/.test(flag)) await addFile(inside.replace(/\.crt$/, '.key'), '', search);
  for (const named of await filesNamedIn(path)) await addFile(resolve(dirname(inside), named), '', search);
}

async function filesNamedIn(path: string): Promise<string[]> {
  try {
    return valuesOfFileKeys(parseKubernetesFile(await readInputText(path, MAX_SETTINGS_BYTES), path));
  } catch {
    // Keys and lists of tokens are no YAML.
    return [];
  }
}

function valuesOfFileKeys(content: unknown): string[] {
  if (typeof content !== 'object' || content === null) return [];
  return Object.entries(content).flatMap(([key, value]: [string, unknown]) =>
    typeof value === 'string' && FILE_KEY.test(key) ? [value] : valuesOfFileKeys(value),
  );
}
