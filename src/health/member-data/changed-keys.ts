import type { Verifier } from '../../backup/catalog/verify/verifier.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { databaseIn, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { PutKeys } from '../../etcd/wal/read/put-keys.ts';
import { followWal } from '../../etcd/wal/read/read-wal.ts';
import type { LostKeys } from '../../formats/recovery/lost-keys.ts';

interface Source {
  readonly files: MemberPaths;
  readonly verifier: Pick<Verifier, 'readFacts' | 'countChangedKeys'>;
  readonly afterRevision: number;
}

/**
 * Counts the keys that changed after a revision, from the files of a running or stopped member. Changes nothing.
 * Returns the reason if they cannot be counted.
 */
export async function findChangedKeys(source: Source, signal: AbortSignal): Promise<LostKeys> {
  try {
    return await countKeys(source, signal);
  } catch (error) {
    signal.throwIfAborted();
    return { unknown: messageOf(error).slice(0, 8192) };
  }
}

async function countKeys({ files, verifier, afterRevision }: Source, signal: AbortSignal): Promise<LostKeys> {
  const database = databaseIn(files.member);
  const facts = await verifier.readFacts(database, signal);
  const { revision, consistentIndex: appliedIndex = 0, authEnabled, alarms } = facts;
  const open = (): PutKeys =>
    new PutKeys({
      appliedIndex,
      acceptsPuts: !authEnabled && alarms.length === 0,
      skippedWrites: Math.max(0, afterRevision - revision),
    });
  const { follower: puts } = await followWal(files.wal, { afterIndex: appliedIndex, open }, signal);
  const changes = { afterRevision, laterKeys: puts.keys };
  const found = await verifier.countChangedKeys(database, changes, signal);
  return { ...found, isAtLeast: found.isAtLeast || !puts.isComplete };
}
