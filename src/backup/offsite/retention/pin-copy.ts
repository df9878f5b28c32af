import { formatCopyPin } from '../../../formats/offsite/copy-pin.ts';
import { EXPIRED_NAME, nameIn, PIN_NAME } from '../store/copy-names.ts';
import type { StoreContext } from '../store/offsite-context.ts';
import { removeFiles } from '../store/remove-files.ts';
import { chooseCopy } from '../stored-copies/choose-copy.ts';
import { listCopies } from '../stored-copies/list-copies.ts';

/**
 * Pins a copy, so that it stays, also if it is marked as expired. A pinned copy keeps its first reason.
 *
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, also if somebody removes the copy at the same time. The other
 *   errors of `chooseCopy`, and those of `RemoteCalls`.
 */
export async function pinCopy(
  context: StoreContext,
  { id, reason }: { readonly id: string; readonly reason: string },
  signal: AbortSignal,
): Promise<void> {
  chooseCopy(await listCopies(context, signal, id), id);
  const text = formatCopyPin({ at: new Date(context.clock.now()).toISOString(), reason });
  await context.store.publishFiles({ texts: [{ name: nameIn(id, PIN_NAME), text }] }, { signal });
  chooseCopy(await listCopies(context, signal, id), id);
}

/**
 * Removes the pin of a copy, and first its mark, so that the copy stays for at least another day.
 *
 * @param context - `store` needs the permission to remove files.
 * @throws {AgentError} The errors of `chooseCopy` and `removeFiles`.
 */
export async function unpinCopy(context: StoreContext, id: string, signal: AbortSignal): Promise<void> {
  chooseCopy(await listCopies(context, signal, id), id);
  await removeFiles(
    context.store,
    [EXPIRED_NAME, PIN_NAME].map((name) => nameIn(id, name)),
    signal,
  );
}
