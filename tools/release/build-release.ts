import { execa } from 'execa';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pathExists } from '../../src/base/files/directories.ts';
import { cacheRoot } from '../programs/etcd-releases.ts';

const ROOT = join(import.meta.dirname, '..', '..');

/** Builds a commit of this repository in the cache of the user, once. Returns the directory of its checkout. */
export async function buildRelease(commit: string): Promise<string> {
  const checkout = join(cacheRoot(), `release-${commit}`);
  if (await pathExists(programIn(checkout))) return checkout;
  await mkdir(cacheRoot(), { recursive: true });
  const partial = await mkdtemp(`${checkout}.partial-`);
  try {
    const run = execa({ cwd: partial });
    await run('git', ['clone', '--quiet', '--no-checkout', ROOT, '.']);
    await run('git', ['checkout', '--quiet', commit]);
    await run('npm', ['ci', '--no-audit', '--no-fund']);
    await run('npm', ['run', '--silent', 'build']);
    await rm(checkout, { recursive: true, force: true });
    await rename(partial, checkout);
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
  return checkout;
}

export function programIn(checkout: string): string {
  return join(checkout, 'dist', 'main.js');
}

/** Imports a source file of a checkout by the end of its path, because folders move. `undefined` if it has none. */
export async function importFrom<T>(checkout: string, pathEnd: string): Promise<T | undefined> {
  const { stdout } = await execa('git', ['ls-files', `src/*${pathEnd}`], { cwd: checkout, lines: true });
  return stdout[0] === undefined ? undefined : ((await import(join(checkout, stdout[0]))) as T);
}
