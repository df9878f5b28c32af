import { readFile, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { AgentError } from '../../base/agent-error.ts';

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
