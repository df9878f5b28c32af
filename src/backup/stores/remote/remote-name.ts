import { AgentError } from '../../../base/errors/agent-error.ts';
import type { RemoteFile } from './remote-store.ts';

/** Four parts are the deepest layout, and no part begins with a dot: hidden files belong to the store. */
const NAME = /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,199}(\/[A-Za-z0-9_-][A-Za-z0-9._-]{0,199}){0,3}$/;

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
