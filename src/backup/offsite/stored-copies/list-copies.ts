import { mapInBatches } from '../../../base/tasks/batches.ts';
import { historyIdOf } from '../../../formats/cluster/history.ts';
import type { PieceSummary } from '../../../formats/log/log-piece.ts';
import { rankCandidates } from '../../catalog/ranking/ranking.ts';
import type { UnusableSnapshot } from '../../catalog/storage/unusable-snapshots.ts';
import { canBeLatest } from '../../catalog/verify/grade.ts';
import type { RemoteCalls } from '../../stores/thread/remote-calls.ts';
import { CALLS_AT_ONCE, type StoreSession } from '../../stores/thread/store-session.ts';
import { readTrustInStore } from '../signatures/copy-trust.ts';
import { MANIFEST_NAME, MARKED_MS } from '../store/copy-names.ts';
import type { StoreContext } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { listPieces } from '../stored-log/list-pieces.ts';
import { windowFor } from '../stored-log/stored-window.ts';
import {
  fileIn,
  markTimeOf,
  problemIn,
  withDirectories,
  type CopyDirectory,
  type ListDirectories,
} from './copy-directories.ts';
import { CopyReader } from './copy-reader.ts';
import { MarkedRuns, type MarkedRun } from './marked-runs.ts';
import { SeenFiles } from './seen-files.ts';

export interface OffsiteCopies {
  /** Best first, as for a restore. */
  readonly copies: readonly OffsiteCopy[];
  /**
   * At most one row for each ID. The states are `damaged`, `newer`, `unreadable` and `archived`. With
   * `unreadable-mark`, only a pin, a mark or the record cannot be read, and the copy is also in `copies`.
   */
  readonly unusable: readonly UnusableSnapshot[];
  /** The end of the log, if it was listed. It shows which history went on, for example after an undo. */
  readonly pieces?: readonly PieceSummary[] | undefined;
  /** The text of the `StoreMarker`. `undefined` if no cluster has used the store. */
  readonly marker?: string | undefined;
  /** Why the marker cannot be read. It exists then, but `marker` is `undefined`. */
  readonly markerProblem?: string | undefined;
  /** The time of the store at the list. For a directory, that of this host. */
  readonly storeNowMs: number;
  /** How many copies without a pin were marked as expired over a day ago. `prune` could remove them. */
  readonly markedCount: number;
  /** The time of the oldest of these marks, by the clock of the store. */
  readonly oldestMarkAtMs?: number | undefined;
}

/** Whether a host of this cluster made the copy. */
export function isTrusted({ signatureProblem }: OffsiteCopy): boolean {
  return signatureProblem === undefined;
}

/** Whether the copy is trusted, and its snapshot is verified, not disputed, not dated in the future and not archived. */
export function isUsable(copy: OffsiteCopy): boolean {
  return isTrusted(copy) && canBeLatest(copy.manifest) && !copy.isFutureDated && !copy.isArchived;
}

type ListContext = Omit<StoreContext, 'clock'>;

interface Selection {
  /** Lists only this copy. */
  readonly id?: string | undefined;
  /** Whether to read a copy that is marked as expired and not pinned. */
  readonly readsMarked: (id: string) => boolean;
  /** See `ReaderOptions`. */
  readonly readsAgain: boolean;
  /** See `MarkedRuns`. */
  readonly skipsRuns?: boolean;
  /** Default: a new one. */
  readonly session?: StoreSession | undefined;
}

interface Listed extends OffsiteCopies {
  /** The last one of the copies that were left out. IDs sort by time. */
  readonly lastSkippedId: string | undefined;
}

/** What this agent knows from earlier lists. */
interface Memory {
  readonly seen: SeenFiles;
  readonly runs: MarkedRuns;
}

const memories = new WeakMap<RemoteCalls, Memory>();

/**
 * Lists the off-site copies of the cluster, and checks their signatures. Reads all small files, but not
 * the stored files. A file that cannot be read is a row in `unusable`.
 *
 * @param id - Lists only this copy. So it can be fetched from a bucket that others filled with files.
 * @throws {AgentError} The errors of `RemoteCalls` and `readTrustInStore`, also if no manifest can be read for
 *   lack of a permission.
 */
export async function listCopies(
  context: ListContext,
  signal: AbortSignal,
  id?: string,
): Promise<OffsiteCopies> {
  return await list(context, { id, readsMarked: () => true, readsAgain: true }, signal);
}

/**
 * Like `listCopies`, for uploads and plans. Only counts the copies that are marked and not pinned, and
 * reads no file that this agent has seen. Among thousands of marked copies, it can miss a new pin or
 * copy for some calls: see `MarkedRuns`.
 */
export async function listLiveCopies(
  context: ListContext,
  signal: AbortSignal,
  session?: StoreSession,
): Promise<OffsiteCopies> {
  return await list(
    context,
    { readsMarked: () => false, readsAgain: false, skipsRuns: true, session },
    signal,
  );
}

/**
 * Like `listCopies`, for `latest`. Leaves out the marked copies that are older than the best usable one.
 * Later ones matter if the copy that replaced them is lost.
 */
export async function listCopiesForLatest(context: ListContext, signal: AbortSignal): Promise<OffsiteCopies> {
  const live = await list(context, { readsMarked: () => false, readsAgain: true }, signal);
  const bestId = live.copies.find(isUsable)?.manifest.id ?? '';
  const later = { readsMarked: (id: string) => id > bestId, readsAgain: false };
  const listed = (live.lastSkippedId ?? '') <= bestId ? live : await list(context, later, signal);
  const usable = listed.copies.filter(isUsable).map(({ manifest }) => manifest);
  if (new Set(usable.map(historyIdOf)).size < 2) return listed;
  const listing = context.store.inSession(signal, async (session) => {
    const trust = await readTrustInStore(context, session);
    return (await listPieces({ session, trust }, windowFor({ by: 'now' }, usable))).pieces;
  });
  // A log that cannot be listed must not prevent the fetch of a copy.
  return { ...listed, pieces: await listing.catch(() => undefined) };
}

/**
 * Returns the IDs of all copies, also of unusable ones. Reads no file.
 *
 * @throws {AgentError} The errors of `RemoteCalls`.
 */
export async function listCopyIds(
  { store }: Pick<StoreContext, 'store'>,
  signal: AbortSignal,
): Promise<string[]> {
  const idsIn = async (listDirectories: ListDirectories): Promise<string[]> => {
    const ids: string[] = [];
    for await (const directory of listDirectories()) {
      if ((problemIn(directory) ?? fileIn(directory, MANIFEST_NAME)) !== undefined) ids.push(directory.id);
    }
    return ids.reverse();
  };
  return await store.inSession(signal, (session) => withDirectories(session, idsIn));
}

async function list(context: ListContext, selection: Selection, signal: AbortSignal): Promise<Listed> {
  const { store, lineage, isReader } = context;
  const { id, readsAgain, skipsRuns = false } = selection;
  const listIn = async (session: StoreSession): Promise<Listed> => {
    const trust = await readTrustInStore(context, session);
    const { seen, runs } = memoryOf(store, trust.fingerprint);
    if (id !== undefined) runs.forget(id);
    const read = (listDirectories: ListDirectories): Promise<Listed> => {
      const entries = skipsRuns ? runs.skipIn(listDirectories) : listDirectories();
      return readAll(entries, new CopyReader({ session, trust, seen, readsAgain, isReader }), selection);
    };
    if (id !== undefined) return await withDirectories(session, read, id);
    if (!readsAgain) await seen.retryFailures(session);
    return await seen.keepOnlyUsed(() => withDirectories(session, read));
  };
  const listed = await (selection.session === undefined
    ? store.inSession(signal, listIn)
    : listIn(selection.session));
  return { ...listed, copies: rankCandidates(listed.copies, lineage) };
}

function memoryOf(store: RemoteCalls, fingerprint: string): Memory {
  const { seen, runs = new MarkedRuns() } = memories.get(store) ?? {};
  const memory = { seen: seen?.fingerprint === fingerprint ? seen : new SeenFiles(fingerprint), runs };
  memories.set(store, memory);
  return memory;
}

async function readAll(
  entries: AsyncIterable<CopyDirectory | MarkedRun>,
  reader: CopyReader,
  { id, readsMarked }: Selection,
): Promise<Listed> {
  const marked = { markedCount: 0, oldestMarkAtMs: undefined as number | undefined };
  const count = async (markTimeMs: number): Promise<void> => {
    if ((await reader.storeNowMs()) - markTimeMs < MARKED_MS) return;
    marked.markedCount += 1;
    marked.oldestMarkAtMs = Math.min(marked.oldestMarkAtMs ?? Infinity, markTimeMs);
  };
  let lastSkippedId: string | undefined;
  async function* select(): AsyncIterable<CopyDirectory> {
    for await (const entry of entries) {
      if ('markTimesMs' in entry) {
        for (const markTimeMs of entry.markTimesMs) await count(markTimeMs);
        continue;
      }
      const markTimeMs = markTimeOf(entry);
      if (markTimeMs !== undefined) await count(markTimeMs);
      if (markTimeMs === undefined || readsMarked(entry.id)) yield entry;
      else lastSkippedId = entry.id;
    }
  }
  const copies: OffsiteCopy[] = [];
  const unusable: UnusableSnapshot[] = [];
  for await (const found of mapInBatches(select(), CALLS_AT_ONCE, (each) => reader.read(each))) {
    if (found.copy !== undefined && (!found.copy.isArchived || id !== undefined)) copies.push(found.copy);
    if (found.unusable !== undefined) unusable.push(found.unusable);
  }
  const marker = await reader.finish();
  return {
    copies,
    unusable,
    ...(marker && ('text' in marker ? { marker: marker.text } : { markerProblem: marker.failure.message })),
    storeNowMs: await reader.storeNowMs(),
    ...marked,
    lastSkippedId,
  };
}
