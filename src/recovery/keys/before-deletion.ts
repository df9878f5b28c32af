import type { PageFile } from '../../etcd/bbolt/page-file.ts';
import { findDeletions, type Deletion } from '../../etcd/mvcc/changes/find-deletions.ts';
import { compareKeys, type KeyClient } from './compare-keys.ts';
import { keySourceOf } from './key-source.ts';
import { planRestoreKeys } from './plan-restore-keys.ts';
import { rangesOf, type Selection } from './selection.ts';

interface Search {
  readonly selection: Selection;
  readonly etcd: KeyClient;
  /** See `RestoreKeysRules`. */
  readonly leased: boolean;
  readonly scratchDirectory: string;
}

/**
 * Finds the deletion that removed most of the selected keys that the cluster lacks. Of equal ones, the
 * last.
 *
 * @returns `undefined` if the snapshot is older than this deletion, or has none. Its newest revision is then the best.
 * @throws {AgentError} The errors of `findDeletions` and `planRestoreKeys`.
 */
export async function findDeletionToUndo(
  file: PageFile,
  { selection, etcd, leased, scratchDirectory }: Search,
  signal: AbortSignal,
): Promise<Deletion | undefined> {
  let best: { readonly deletion: Deletion; readonly missingCount: number } | undefined;
  for (const deletion of await findDeletions(file, rangesOf(selection), signal)) {
    const missingCount = await estimateMissing(deletion, etcd, signal);
    if (missingCount >= (best?.missingCount ?? 0)) best = { deletion, missingCount };
  }
  if (best === undefined) return undefined;
  const source = keySourceOf(file, { scratchDirectory });
  const rules = { leased, overwrite: false, missingOnly: true, comparable: false };
  const { create: deletedLater } = (await planRestoreKeys(selection, { source, etcd, rules }, signal)).counts;
  return deletedLater > 0 && deletedLater >= best.missingCount ? undefined : best.deletion;
}

async function estimateMissing(
  { sampleKeys, keyCount }: Deletion,
  etcd: KeyClient,
  signal: AbortSignal,
): Promise<number> {
  if (sampleKeys.length === 0) return keyCount;
  const found = await compareKeys(
    etcd,
    sampleKeys.map((key) => ({ key, value: () => Buffer.of() })),
    signal,
  );
  return (keyCount * found.filter(({ kind }) => kind === 'absent').length) / sampleKeys.length;
}
