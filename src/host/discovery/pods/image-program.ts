import { mkdir, realpath, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { runCheckedCommand, runCommand } from '../../../base/processes/run-command.ts';
import { isBelowAny } from '../../procfs/files-below.ts';
import { readKubelet } from './kubelet.ts';

const TIMEOUT_MS = 60_000;
/** Where the images of Kubernetes, of etcd and of distributions have the program. */
export const PROGRAM_DIRECTORIES = ['usr/local/bin', 'usr/bin', 'bin', 'opt/bitnami/etcd/bin'];

/**
 * Mounts an image of the kubelet read-only, and passes the path of its etcd to `use`. Downloads nothing. Needs containerd,
 * and the right to mount.
 *
 * @param mountPoint - Is created and removed.
 * @throws {AgentError} `COMMAND_NOT_FOUND` or `COMMAND_FAILED`, and the errors of `use`.
 */
export async function withProgramOfImage<T>(
  { image, mountPoint }: { readonly image: string; readonly mountPoint: string },
  use: (path: string) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const { runtimeSocket } = await readKubelet();
  if (!runtimeSocket.includes('containerd')) {
    const message = `the agent reads images only from containerd, and the kubelet uses ${runtimeSocket}`;
    throw new AgentError('COMMAND_NOT_FOUND', message);
  }
  const images = ['--address', runtimeSocket, '--namespace', 'k8s.io', 'images'];
  await mkdir(mountPoint, { recursive: true, mode: 0o700 });
  try {
    const mount = [...images, 'mount', fullImageName(image), mountPoint];
    await runCheckedCommand('ctr', mount, { signal, timeoutMs: TIMEOUT_MS });
    return await use(await programBelow(await realpath(mountPoint), image));
  } finally {
    // Also after a cancellation. If this fails, containerd drops the image's snapshot within a day.
    const options = { signal: new AbortController().signal, timeoutMs: TIMEOUT_MS };
    await runCommand('ctr', [...images, 'unmount', '--rm', mountPoint], options).catch(() => undefined);
    await rmdir(mountPoint).catch(() => undefined);
  }
}

/** Returns the name under which containerd keeps an image: with its registry, and with its digest or else its tag. */
export function fullImageName(image: string): string {
  const [, name = '', tag = ':latest', digest] = /^(.*?)(:[^:/@]+)?(@.*)?$/.exec(image) ?? [];
  const hasRegistry = /^(?:[^/]*[.:][^/]*|localhost)\//.test(name);
  const path = name.includes('/') ? name : `library/${name}`;
  return `${hasRegistry ? name : `docker.io/${path}`}${digest ?? tag}`;
}

async function programBelow(root: string, image: string): Promise<string> {
  for (const directory of PROGRAM_DIRECTORIES) {
    const path = join(root, directory, 'etcd');
    if (!(await pathExists(path))) continue;
    // An absolute link would lead to a file of the host.
    const real = await realpath(path).catch(() => '');
    if (isBelowAny(real, [root])) return real;
  }
  throw new AgentError(
    'COMMAND_NOT_FOUND',
    `the image ${image} has no etcd in /${PROGRAM_DIRECTORIES.join(', /')}`,
  );
}
