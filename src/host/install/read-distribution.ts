import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { Distribution } from './install-layout.ts';

const SYSTEMD = 'lib/etcd-lifeboat/systemd';
/** The paths of etcd-lifeboat. The root can be a shared prefix with files of other programs. */
const OWN_PATHS = [
  'bin/lifeboat',
  'lib/etcd-lifeboat',
  'share/doc/etcd-lifeboat',
  'share/man/man8/lifeboat.8.gz',
  'share/bash-completion/completions/lifeboat',
  'share/zsh/site-functions/_lifeboat',
  'share/fish/vendor_completions.d/lifeboat.fish',
];

/**
 * Reads the distribution of the running program.
 *
 * @param programFile - The running bundle: `ROOT/lib/etcd-lifeboat/lifeboat.mjs`.
 * @throws {AgentError} `INSTALL_REFUSED` if the program does not run from an unpacked tarball.
 */
export async function readDistribution(programFile: string): Promise<Distribution> {
  const root = dirname(dirname(dirname(programFile)));
  const isBundle = basename(programFile) === 'lifeboat.mjs' && (await pathExists(join(root, SYSTEMD)));
  if (!isBundle) {
    throw new AgentError(
      'INSTALL_REFUSED',
      `${programFile} is not from an unpacked etcd-lifeboat-VERSION-linux-ARCH.tar.gz. After an installation with npm, run \`lifeboat init\``,
    );
  }
  const paths = (await Promise.all(OWN_PATHS.map((path) => filesBelow(join(root, path))))).flat();
  const files = await Promise.all(
    paths.map(async (path) => ({ path: relative(root, path), mode: (await stat(path)).mode & 0o777 })),
  );
  return {
    root,
    files: files.filter(({ path }) => path !== 'lib/etcd-lifeboat/installed.json'),
    systemd: await readTemplates(join(root, SYSTEMD)),
  };
}

/** Reads the units, drop-ins and the polkit rule in a directory, by name. */
export async function readTemplates(directory: string): Promise<ReadonlyMap<string, string>> {
  const names = (await readdir(directory)).toSorted();
  const texts = await Promise.all(names.map((name) => readFile(join(directory, name), 'utf8')));
  return new Map(names.map((name, index) => [name, texts[index] ?? '']));
}

/**
 * Lists a file, or all files in a directory.
 *
 * @throws {AgentError} `INSTALL_REFUSED` if the path does not exist.
 */
export async function filesBelow(path: string): Promise<string[]> {
  if (!(await pathExists(path)))
    throw new AgentError('INSTALL_REFUSED', `${path} is missing in the distribution`);
  if (!(await stat(path)).isDirectory()) return [path];
  const entries = await readdir(path, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .toSorted();
}
