import { readlink } from 'node:fs/promises';
import { relative, resolve } from 'node:path/posix';
import {
  isAbove,
  leadsElsewhere,
  fileLocationOf,
  mountAbove,
  mountsOf,
  type MountEntry,
} from '../../procfs/mount-table.ts';
import type { ToHost } from '../launch/launch-on-host.ts';

/** The pod in which a process runs. */
export interface PodOfProcess {
  /** The kubelet runs it from a manifest on this host, and not for the API server. */
  readonly isStatic: boolean;
  readonly hostNetwork: boolean;
  /** By the present mounts of the process. Its manifest can have changed since it started. */
  readonly toHost: ToHost;
}

/** The kubelet gives each container its /etc/hosts and its termination log from the directory of the pod. */
const FILE_OF_POD = /\/pods\/([0-9a-f-]{16,})\/(?:etc-hosts$|containers\/)/;

/** Returns `undefined` if the process runs in no pod, or if that cannot be read. */
export async function podOfProcess(pid: number): Promise<PodOfProcess | undefined> {
  try {
    const [inside, outside] = [await mountsOf(pid), await mountsOf('self')];
    const hostNetwork = (await readlink(`/proc/${pid}/ns/net`)) === (await readlink('/proc/self/ns/net'));
    const pod = podOfMounts(inside, outside);
    return pod === undefined ? undefined : { ...pod, hostNetwork };
  } catch {
    // The process has ended, or belongs to another user. It then counts as any container.
    return undefined;
  }
}

/** @param outside - The mounts of the host. */
export function podOfMounts(
  inside: readonly MountEntry[],
  outside: readonly MountEntry[],
): Omit<PodOfProcess, 'hostNetwork'> | undefined {
  const toHost = toHostByMounts(inside, outside);
  const uids = inside.flatMap(({ mountPoint }) => FILE_OF_POD.exec(toHost(mountPoint) ?? '')?.[1] ?? []);
  // The API server gives a pod a UUID. For a static pod, the kubelet takes a hash of the manifest.
  // A pod chooses the `subPath` of its volumes, so one path with a hash proves nothing.
  return uids.length === 0 ? undefined : { isStatic: uids.every((uid) => !uid.includes('-')), toHost };
}

/** Maps the paths of a container by its mounts. A file of its image has no path on the host. */
export function toHostByMounts(inside: readonly MountEntry[], outside: readonly MountEntry[]): ToHost {
  return (path) => {
    const location = fileLocationOf(inside, path);
    if (location === undefined) return undefined;
    if (!leadsElsewhere(path, inside, outside)) return path;
    const isOfImage = mountAbove(inside, path)?.mountPoint === '/';
    return isOfImage ? undefined : visibleAt(outside, location.device, location.path);
  };
}

/** Returns the path at which the host sees a file of a device. The kubelet's own mounts of a subPath do not count. */
function visibleAt(mounts: readonly MountEntry[], device: string, file: string): string | undefined {
  return mounts
    .filter((mount) => mount.device === device && isAbove(mount.root, file))
    .sort((left, right) => left.root.length - right.root.length)
    .map(({ root, mountPoint }) => resolve(mountPoint, relative(root, file)))
    .find((path) => !path.includes('/volume-subpaths/') && mountAbove(mounts, path)?.device === device);
}
