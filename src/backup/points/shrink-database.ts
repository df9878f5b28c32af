import { rename } from 'node:fs/promises';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import type { SoundKeyspace } from '../catalog/check-structure.ts';
import type { PointContext } from './point-context.ts';

/** A database with a smaller share of free pages is not rewritten: the cluster's was as large. */
const MIN_FREE_SHARE = 0.05;
/** The cluster has run with the file of its member, so a rewrite must pay by shorter transfers. */
const MIN_FREE_SHARE_OF_MEMBER = 0.4;
/** A database that has grown by less is not rewritten, because each round adds a few pages. */
const SMALL_GROWTH_BYTES = 256 << 10;

interface DatabaseToShrink {
  readonly path: string;
  readonly keyspace: SoundKeyspace;
  readonly baseBytes: number;
  readonly isMemberFile?: boolean | undefined;
}

/**
 * Removes the free pages of a verified database that has grown. In a replay, writes are far ahead of the
 * compactions, and etcd's quota counts free pages too. So a restored cluster could refuse writes.
 *
 * @returns Whether the file was replaced.
 * @throws {AgentError} `NO_SPACE`, and the file system's error.
 */
export async function shrinkDatabase(
  { catalog, threadProgram }: PointContext,
  { path, keyspace, baseBytes, isMemberFile = false }: DatabaseToShrink,
  signal: AbortSignal,
): Promise<boolean> {
  const { sizeBytes, pagesInUse, pageSizeBytes } = keyspace;
  const usedBytes = pagesInUse * pageSizeBytes;
  const freeShare =
    isMemberFile && keyspace.facts.alarms.length === 0 ? MIN_FREE_SHARE_OF_MEMBER : MIN_FREE_SHARE;
  if (sizeBytes <= Math.max(baseBytes + SMALL_GROWTH_BYTES, usedBytes / (1 - freeShare))) return false;
  await catalog.requireSpace(usedBytes);
  const to = `${path}.shrunk`;
  await runInThread(threadProgram, { job: 'rewrite-database', params: { from: path, to } }, { signal });
  await rename(to, path);
  return true;
}
