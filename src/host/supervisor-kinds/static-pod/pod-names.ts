import { basename, dirname, extname } from 'node:path';
import { etcdContainerOf, type PodContainer, type PodManifest } from '../../discovery/pods/pod-manifest.ts';
import { listStaticPods } from '../../discovery/pods/static-pods.ts';

/** What the kubelet's directories show of a static pod. */
export interface PodName {
  readonly namespace: string;
  /** The name in the manifest. The kubelet adds `-NODE` to it. */
  readonly name: string;
  /** The container that counts. Sidecars are left to the kubelet. */
  readonly container: string;
  /** The names of the other static pods in this namespace. */
  readonly others: readonly string[];
}

/**
 * A pod can outlive its manifest. Without a readable one, the names are those that kubeadm gives.
 */
export async function nameOfPod(path: string): Promise<PodName> {
  const pods = await listStaticPods(dirname(path));
  const own = pods.find(({ manifest }) => manifest === path);
  const { name = basename(path, extname(path)), namespace = 'kube-system' } = own ?? {};
  return {
    name,
    namespace,
    container: (own && mainContainerOf(own))?.name ?? name,
    others: pods.filter((pod) => pod !== own && pod.namespace === namespace).map((pod) => pod.name),
  };
}

/** Returns the container for which a pod exists. The others are sidecars. */
function mainContainerOf(pod: PodManifest): PodContainer | undefined {
  return etcdContainerOf(pod) ?? pod.containers.find(({ name }) => name === pod.name) ?? pod.containers[0];
}

/** The UID of a static pod is a hash of its manifest. The UIDs from an API server have hyphens. */
export function isStaticUid(uid: string): boolean {
  return /^[0-9a-f]{32}$/.test(uid);
}

/** Returns the UID in the name of a log directory, `NAMESPACE_NAME-NODE_UID`. */
export function uidOfLogDirectory(directory: string): string {
  return directory.slice(directory.lastIndexOf('_') + 1);
}

/** Whether a log directory belongs to the pod. `etcd-events-h1` belongs to `etcd` only if no `etcd-events` exists. */
export function isLogDirectoryOf(pod: PodName, directory: string): boolean {
  const isOf = (name: string): boolean => directory.startsWith(`${pod.namespace}_${name}-`);
  if (!isOf(pod.name) || !isStaticUid(uidOfLogDirectory(directory))) return false;
  return !pod.others.some((other) => other.length > pod.name.length && isOf(other));
}

/**
 * Returns the pod and the container of a process from the text of /proc/PID/mountinfo. The kubelet
 * mounts `pods/UID/containers/NAME/ID` into each container, for its termination message.
 */
export function containerIn(
  mountinfo: string,
): { readonly uid: string; readonly container: string } | undefined {
  const found = [...mountinfo.matchAll(/^(?:\S+ ){3}\S*\/([^/\s]+)\/containers\/([^/\s]+)\/[0-9a-f]{8} /gm)];
  // An ordinary pod can imitate the path of a static one with a `subPath`, but it also has its own.
  const [, uid, container] = found.find(([, one = '']) => !isStaticUid(one)) ?? found[0] ?? [];
  return uid === undefined || container === undefined ? undefined : { uid, container };
}
