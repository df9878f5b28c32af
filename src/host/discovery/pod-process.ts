import { readFile, readlink } from 'node:fs/promises';
import { relative, resolve } from 'node:path/posix';
import { isAbove, mountAbove, parseMountTable, type MountEntry } from '../procfs/mount-table.ts';
import type { ToHost } from './launch-on-host.ts';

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
  const toHost: ToHost = (path) => {
    const mount = mountAbove(inside, path);
    if (mount === undefined || mount.mountPoint === '/') return undefined;
    return visibleAt(outside, mount.device, resolve(mount.root, relative(mount.mountPoint, path)));
  };
  const uid = inside
    .map(({ mountPoint }) => FILE_OF_POD.exec(toHost(mountPoint) ?? '')?.[1])
    .find((found) => found !== undefined);
  // The API server gives a pod a UUID. For a static pod, the kubelet takes a hash of the manifest.
  return uid === undefined ? undefined : { isStatic: !uid.includes('-'), toHost };
}

/** Returns the path at which the host sees a file of a device. The kubelet's own mounts of a subPath do not count. */
function visibleAt(mounts: readonly MountEntry[], device: string, file: string): string | undefined {
  return mounts
    .filter((mount) => mount.device === device && isAbove(mount.root, file))
    .sort((left, right) => left.root.length - right.root.length)
    .map(({ root, mountPoint }) => resolve(mountPoint, relative(root, file)))
    .find((path) => !path.includes('/volume-subpaths/') && mountAbove(mounts, path)?.device === device);
}

async function mountsOf(pid: number | 'self'): Promise<MountEntry[]> {
  return parseMountTable(await readFile(`/proc/${pid}/mountinfo`, 'utf8'));
}
