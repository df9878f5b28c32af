import { basename, dirname, join } from 'node:path';
import { parseKubernetesFile } from '../../host/config/of-etcd/etcd-config-file.ts';
import { isAddedPod, ownPathsOf } from '../../host/discovery/pods/added-pods.ts';
import { podOf, type PodManifest } from '../../host/discovery/pods/pod-manifest.ts';

export interface StoredFile {
  readonly path: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly content: Buffer;
  /** It was made from the data of the snapshot, and was no file on the host. */
  readonly isFromData?: boolean;
}

export interface PlacedFile extends StoredFile {
  /** Where the file goes instead of `path`, because it belongs to one host. */
  readonly asidePath?: string;
  /** It belongs to a static pod that kubeadm does not make, so the operator must put it in place. */
  readonly ofAddedPod?: 'manifest' | 'configuration';
}

/** Neither kubeadm nor the kubelet looks into this directory. */
const ASIDE = 'from-snapshot';
const KUBERNETES_DIRECTORY = /^(.*\/etc\/kubernetes)\/(.+)$/;
const KUBELET_DIRECTORY = /^(.*\/var\/lib\/kubelet)\/(.+)$/;
const KUBEADM_CONFIG = 'kubeadm-config.yaml';

/**
 * What kubeadm makes for each node. The kubelet would start a manifest at once. `kubeadm init` and `join` refuse
 * manifests, `kubelet.conf`, and certificates or kubeconfigs that have expired or name another node.
 */
const OF_ONE_NODE = [
  /^manifests\//,
  /^(admin|super-admin|kubelet|bootstrap-kubelet|controller-manager|scheduler)\.conf$/,
  /^(pki|ssl)\/(apiserver|apiserver-etcd-client|apiserver-kubelet-client|front-proxy-client)\.(crt|key)$/,
  /^(pki|ssl)\/etcd\/(server|peer|healthcheck-client)\.(crt|key)$/,
];
/** In YAML or JSON. The kubelet can read static pods from any directory. */
const POD = /^kind:\s*["']?Pod["']?\s*(#.*)?$|^\s*\{[^{]*"kind"\s*:\s*"Pod"/m;
const PUBLIC_BLOCK = /-----BEGIN (CERTIFICATE|PUBLIC KEY)-----[A-Za-z0-9+/=\s]+-----END \1-----/g;

/** Returns the path for the configuration of kubeadm, if the files are from a node of Kubernetes. */
export function kubeadmConfigPath(files: readonly Pick<StoredFile, 'path'>[]): string | undefined {
  const [directory] = files.flatMap(({ path }) => KUBERNETES_DIRECTORY.exec(path)?.[1] ?? []);
  return directory && join(directory, KUBEADM_CONFIG);
}

/** Decides where each file goes. No two go to the same place. */
export function placeFiles(files: readonly StoredFile[]): PlacedFile[] {
  const made = files.filter(({ isFromData }) => isFromData).map(({ path }) => path);
  const added = filesOfAddedPods(files);
  const placed = files.map((file): PlacedFile => {
    const asidePath = file.isFromData ? undefined : asidePathOf(file, made.includes(file.path));
    const ofAddedPod = added.get(file);
    if (ofAddedPod !== undefined)
      return { ...file, ofAddedPod, asidePath: asidePath ?? asideOfAddedPod(file) };
    return asidePath === undefined ? file : { ...file, asidePath };
  });
  // A snapshot can include what an earlier recovery put aside.
  return placed.filter(({ path }) => !placed.some(({ asidePath }) => asidePath === path));
}

/** A file that the control plane also mounts must be in its place for `kubeadm init`. */
function filesOfAddedPods(files: readonly StoredFile[]): Map<StoredFile, PlacedFile['ofAddedPod']> {
  const inPlace = files.filter(({ path, isFromData }) => isFromData !== true && !path.includes(`/${ASIDE}/`));
  const pods = inPlace.flatMap((file) => podIn(file) ?? []);
  const added = pods.filter(isAddedPod);
  const own = added.flatMap(ownPathsOf);
  const shared = pods.filter((pod) => !added.includes(pod)).flatMap(ownPathsOf);
  const configurations = inPlace.filter(({ path }) => isCoveredBy(own, path) && !isCoveredBy(shared, path));
  return new Map([
    ...configurations.map((file) => [file, 'configuration'] as const),
    ...added.map(({ file }) => [file, 'manifest'] as const),
  ]);
}

function podIn(file: StoredFile): (PodManifest & { readonly file: StoredFile }) | undefined {
  if (!POD.test(file.content.toString('latin1'))) return undefined;
  try {
    const pod = podOf(parseKubernetesFile(file.content.toString(), file.path));
    return pod !== undefined && pod.containers.length > 0 ? { ...pod, file } : undefined;
  } catch {
    // The kubelet starts no pod from it either.
    return undefined;
  }
}

function asideOfAddedPod({ path }: StoredFile): string {
  const [, kubernetes = '/etc/kubernetes', name = path] = KUBERNETES_DIRECTORY.exec(path) ?? [];
  return join(kubernetes, ASIDE, name);
}

/** Kubespray keeps the keys in `ssl`, and `pki` is a link to it. Returns the path of that link. */
export function pkiLinkOf(files: readonly Pick<StoredFile, 'path'>[]): string | undefined {
  const authority = files.find(({ path }) => path.endsWith('/etc/kubernetes/ssl/ca.crt'));
  return authority && join(authority.path, '../../pki');
}

function asidePathOf({ path, content }: StoredFile, isReplaced: boolean): string | undefined {
  if (path.includes(`/${ASIDE}/`)) return undefined;
  const isPod = POD.test(content.toString('latin1'));
  const [, kubernetes, name = ''] = KUBERNETES_DIRECTORY.exec(path) ?? [];
  if (kubernetes === undefined) return asideElsewhere(path, isPod);
  const isOfOneNode = isPod || isReplaced || OF_ONE_NODE.some((each) => each.test(name));
  return isOfOneNode ? join(kubernetes, ASIDE, name) : undefined;
}

function asideElsewhere(path: string, isPod: boolean): string | undefined {
  const [, kubelet, name = ''] = KUBELET_DIRECTORY.exec(path) ?? [];
  if (kubelet !== undefined) return join(kubelet, ASIDE, name);
  const directory = dirname(path);
  return isPod ? join(dirname(directory), ASIDE, basename(directory), basename(path)) : undefined;
}

/**
 * Only certificates and public keys stay readable for others. Any other file can be a secret that only its directory
 * protected, and a snapshot does not record directories.
 */
export function modeToWrite({ mode, content }: Pick<StoredFile, 'mode' | 'content'>): number {
  const text = content.toString('latin1');
  if (text.replace(PUBLIC_BLOCK, '').trim() === '') return (mode & 0o644) | 0o600;
  return text.startsWith('#!') ? (mode & 0o700) | 0o600 : 0o600;
}

/** Whether one of these files or directories is `path`, or contains it. */
export function isCoveredBy(include: readonly string[], path: string): boolean {
  return include.some((each) => `${path}/`.startsWith(join(each, '/')));
}

/**
 * Whether somebody turned on the encryption of Secrets only in the API server's manifest. kubeadm then makes a manifest
 * without it, and reports success although no Secret can be read.
 */
export function losesEncryption(files: readonly StoredFile[]): boolean {
  const hasOption = ({ content }: StoredFile): boolean => content.includes('encryption-provider-config');
  const config = files.find(({ isFromData }) => isFromData);
  const manifest = files.find(({ path }) => path.endsWith('/kubernetes/manifests/kube-apiserver.yaml'));
  return config !== undefined && manifest !== undefined && hasOption(manifest) && !hasOption(config);
}
