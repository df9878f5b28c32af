import { readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { Distribution } from './install-layout.ts';
import { filesBelow, readTemplates } from './read-distribution.ts';

/**
 * Where `lifeboat init` copies a program that npm installed. The agent does not run from npm's prefix: its unit may not see
 * it, another user may own it, and npm replaces or removes it also during a restore.
 */
export const NPM_COPY_PREFIX = '/opt/etcd-lifeboat-npm';

const LIBRARY = 'lib/etcd-lifeboat';
const DOCUMENTS = ['README.md', 'CHANGELOG.md', 'SECURITY.md', 'LICENSE', 'config.example.yaml', 'docs'];

/** Returns the root of the npm package or checkout that contains the program. `undefined` for the .deb and the tarball. */
export function npmPackageOf(programFile: string): string | undefined {
  return basename(programFile) === 'lifeboat.mjs' ? undefined : dirname(dirname(programFile));
}

/**
 * Returns the files of an npm package in the layout of the tarball.
 *
 * @throws {AgentError} `INSTALL_REFUSED` if a file is missing, or if the agent cannot use the running Node.
 */
export async function readNpmPackage(root: string): Promise<Distribution> {
  const node = await runningNode();
  const isCopied = chooseNode(node) === 'copy';
  const copies = async (name: string, target: (path: string) => string): Promise<Distribution['files']> =>
    (await filesBelow(join(root, name))).map((source) => ({
      path: target(relative(root, source)),
      mode: 0o644,
      source,
    }));
  const files = await Promise.all([
    copies('dist/main.js', () => `${LIBRARY}/lifeboat.mjs`),
    copies('systemd', (path) => `${LIBRARY}/${path}`),
    copies('dist/licenses-of-packages.txt', (path) => inDocuments(basename(path))),
    ...DOCUMENTS.map((name) => copies(name, inDocuments)),
  ]);
  return {
    root,
    files: [
      ...(isCopied ? [{ path: `${LIBRARY}/node`, mode: 0o755, source: node.path }] : []),
      ...files.flat(),
    ],
    ...(isCopied ? {} : { systemNode: node.path }),
    systemd: await readTemplates(join(root, 'systemd')),
  };
}

function inDocuments(path: string): string {
  return `share/doc/etcd-lifeboat/${path}`;
}

/** Returns the prefix of the installation that systemd runs for this program. */
export function prefixOf(programFile: string): string {
  return npmPackageOf(programFile) === undefined ? dirname(dirname(dirname(programFile))) : NPM_COPY_PREFIX;
}

/** An installed Node. */
export interface NodeFacts {
  /** Without symbolic links. */
  readonly path: string;
  readonly uid: number;
  readonly mode: number;
  /** The shared libraries that it loads. */
  readonly libraries: readonly string[];
}

const SYSTEM_PROGRAMS = ['/usr/bin', '/usr/local/bin'];
const SYSTEM_LIBRARY = /^\/(usr\/(local\/)?)?lib(64)?\//;

/** Returns the Node that runs this program. */
export async function runningNode(): Promise<NodeFacts> {
  const { uid, mode } = await stat(process.execPath);
  const maps = await readFile('/proc/self/maps', 'utf8');
  const libraries = new Set(maps.match(/\/.*\.so(\.\d+)*$/gm));
  return { path: process.execPath, uid, mode, libraries: [...libraries] };
}

/**
 * Decides how the agent gets a Node. It uses the Node of the system in place, so that it gets the updates of the system. Any
 * other one is copied: the unit hides home directories, and only root may change what the agent runs.
 *
 * @throws {AgentError} `INSTALL_REFUSED` if Node needs libraries that the agent would not find.
 */
export function chooseNode({ path, uid, mode, libraries }: NodeFacts): 'in-place' | 'copy' {
  const foreign = libraries.find((library) => !SYSTEM_LIBRARY.test(library));
  if (foreign !== undefined) {
    throw new AgentError(
      'INSTALL_REFUSED',
      `the agent cannot use ${path}, because it needs ${foreign}, which is no library of the system. ` +
        'Run this command with the Node of your distribution, of nodejs.org or of nvm, or install the .deb or the tarball',
    );
  }
  const isOnlyRootsToChange = uid === 0 && (mode & 0o022) === 0;
  const canAllRun = (mode & 0o005) === 0o005;
  return SYSTEM_PROGRAMS.includes(dirname(path)) && isOnlyRootsToChange && canAllRun ? 'in-place' : 'copy';
}
