import type { PageFile } from '../bbolt/page-file.ts';
import { DEFAULT_PREFIX, parseObjectKey } from './object-key.ts';
import { isEncrypted, readObject } from './stored-object.ts';
import { valueOfChange, visitChanges } from './visit-changes.ts';

/** Each Kubernetes has these namespaces. */
const FIRST_NAMESPACE = /^(.{0,255}\/)namespaces\/(?:default|kube-system)$/s;
const MAX_PREFIXES = 16;
/** An API server writes its first objects early. So other snapshots need no second complete read. */
export const PAGES_SEARCHED = 4096;

/**
 * Finds the prefixes under which API servers keep their objects. Returns only the default prefix if
 * that has objects, and none if the database is not from Kubernetes.
 *
 * @param maxPages - Reads only the oldest changes.
 * @throws {AgentError} The errors of `visitChanges`.
 */
export async function findPrefixes(file: PageFile, maxPages: number, signal: AbortSignal): Promise<string[]> {
  const found = new Set<string>();
  await visitChanges(
    file,
    {
      onChange: (key, change) => {
        const prefix = parseObjectKey(key, DEFAULT_PREFIX) ? DEFAULT_PREFIX : FIRST_NAMESPACE.exec(key)?.[1];
        if (prefix === undefined || (prefix !== DEFAULT_PREFIX && found.size >= MAX_PREFIXES)) return;
        const value = valueOfChange(change);
        if (isEncrypted(value) || readObject(value) !== undefined) found.add(prefix);
      },
      isDone: (pageCount) => pageCount >= maxPages || found.has(DEFAULT_PREFIX),
    },
    signal,
  );
  return found.has(DEFAULT_PREFIX) ? [DEFAULT_PREFIX] : [...found].sort();
}
