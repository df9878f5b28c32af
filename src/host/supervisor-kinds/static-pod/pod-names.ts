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
  const [, uid, container] =
    /^(?:\S+ ){3}\S*\/([^/\s]+)\/containers\/([^/\s]+)\/[0-9a-f]{8} /m.exec(mountinfo) ?? [];
  return uid === undefined || container === undefined ? undefined : { uid, container };
}
