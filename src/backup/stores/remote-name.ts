import { AgentError } from '../../base/agent-error.ts';
import type { RemoteFile } from './remote-store.ts';

/** Four parts are the deepest layout, and no part begins with a dot: hidden files belong to the store. */
const NAME = /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,199}(\/[A-Za-z0-9_-][A-Za-z0-9._-]{0,199}){0,3}$/;

/** More files are no store of one cluster. The limit protects the memory of the agent. */
const MAX_FILES = 100_000;

/** Whether a name follows the rules of `RemoteStore`. Files of others in the same place can have any name. */
export function isRemoteName(name: string): boolean {
  return NAME.test(name);
}

/** @throws {AgentError} `INTERNAL`, because only the agent chooses names. */
export function requireRemoteName(name: string): void {
  if (!isRemoteName(name)) throw new AgentError('INTERNAL', `${JSON.stringify(name)} is no name for a copy`);
}

/** Sorts the files of a store by name, as all stores list them. */
export function sortedFiles(files: readonly RemoteFile[]): RemoteFile[] {
  return files.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** @throws {AgentError} `REMOTE_MISCONFIGURED` if a store has more files than copies of one cluster can have. */
export function requireFewFiles(count: number, location: string): void {
  if (count <= MAX_FILES) return;
  throw new AgentError(
    'REMOTE_MISCONFIGURED',
    `${location} has more than ${MAX_FILES} files. Use a prefix or a directory that has only the copies of this cluster`,
  );
}
