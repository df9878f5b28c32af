import { execa, execaSync } from 'execa';
import { existsSync } from 'node:fs';
import { realpath, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { cacheRoot } from './etcd-releases.ts';

const VERSION = '1.34.3';
const CACHED = join(cacheRoot(), `kubernetes-${VERSION}`);
const NAMED = process.env['LIFEBOAT_KUBERNETES_BIN'];

/** Why `provideKubernetes` cannot work, or `undefined` if it can. */
export function whyNoKubernetes(): string | undefined {
  if (NAMED !== undefined || existsSync(CACHED)) return undefined;
  const { failed } = execaSync('micromamba', ['--version'], { reject: false });
  return failed ? 'needs micromamba, or the programs of Kubernetes in LIFEBOAT_KUBERNETES_BIN' : undefined;
}

/**
 * Returns a directory with kubeadm, kubelet, kubectl and the control plane: the one in LIFEBOAT_KUBERNETES_BIN, or
 * else one in the cache, which it fills from conda-forge. Runs none of the programs.
 */
export async function provideKubernetes(): Promise<string> {
  if (NAMED !== undefined) return await realpath(NAMED);
  if (!existsSync(CACHED)) {
    const partial = `${CACHED}.${process.pid}.partial`;
    const packages = ['server', 'node', 'client'].map((part) => `kubernetes-${part}=${VERSION}`);
    const source = ['--override-channels', '--channel', 'conda-forge', ...packages];
    try {
      await execa('micromamba', ['create', '--yes', '--quiet', '--prefix', partial, ...source]);
      await rename(partial, CACHED);
    } finally {
      await rm(partial, { recursive: true, force: true });
    }
  }
  return join(CACHED, 'bin');
}
