import { AgentError } from '../../../base/errors/agent-error.ts';
import { collect, mapInBatches } from '../../../base/tasks/batches.ts';
import { CALLS_AT_ONCE, type StoreSession } from '../../stores/thread/store-session.ts';
import {
  COPIES_PREFIX,
  dataNameOf,
  filesPrefixOf,
  manifestNameOf,
  MARK_NAMES,
  MARKED_MS,
  nameIn,
  PIN_NAME,
  recordNameOf,
} from '../store/copy-names.ts';
import type { StoreContext } from '../store/offsite-context.ts';
import { removeInSession } from '../store/remove-files.ts';
import { LOG_PREFIX } from '../stored-log/piece-names.ts';
import { isRemovable, whyNotNow, type CopyFacts, type Verdict } from './copy-retention.ts';
import { planPrune, type PrunePlan, type PruneRules } from './plan-prune.ts';

/** The length of a message is limited. */
const MAX_NAMED = 50;

export interface PruneRequest extends PruneRules {
  /** Only decides. */
  readonly dryRun: boolean;
  /** Called after each removal, one call at a time. */
  readonly onRemoved: (manifest: CopyFacts) => Promise<void>;
  /** Called for each file that belongs to no copy, after its removal. A dry run finds no unfinished uploads. */
  readonly onLeftover?: (leftover: Leftover) => void;
  /** Called after some removals, with numbers of copies. */
  readonly onBatch?: (done: number, total: number) => void;
  /** Called with the sum so far after some pieces of the log were removed, also in a dry run. */
  readonly onPieces?: (pieces: PrunedPieces, total: number) => void;
}

export interface PrunedPieces {
  readonly count: number;
  readonly sizeBytes: number;
  readonly fate: 'removable' | 'removed';
}

export interface Leftover {
  readonly name: string;
  readonly kind: 'file' | 'unfinished-upload';
  readonly fate: 'removable' | 'removed';
}

export interface PrunedCopy {
  readonly manifest: CopyFacts;
  readonly fate: 'kept' | 'removable' | 'removed';
  readonly reasons: readonly string[];
}

/**
 * Removes the copies that no rule keeps and that a host marked at least a day ago. Also removes the files
 * of interrupted uploads and removals, and expired pieces of the log. Several hosts can do this at the same time.
 *
 * A removal begins with the manifest, so a copy without its file is never listed. After a failure or a
 * crash, the next call removes the rest, at the latest after two days.
 *
 * @param context - `store` needs the permission to remove files. The caller checks that this cluster may
 *   change the store.
 * @returns All copies, also those that no host of this cluster signed. These are never removed.
 * @throws {AgentError} `REMOTE_REMOVAL_REFUSED`, and the errors of `planPrune`. The message names what
 *   was removed before the failure.
 */
export async function pruneCopies(
  context: StoreContext,
  request: PruneRequest,
  signal: AbortSignal,
): Promise<PrunedCopy[]> {
  const { store } = context;
  const removed: string[] = [];
  const onRemoved = async (manifest: CopyFacts): Promise<void> => {
    removed.push(manifest.id);
    await request.onRemoved(manifest);
  };
  const onLeftover = (leftover: Leftover): void => {
    if (leftover.fate === 'removed') removed.push(leftover.name);
    request.onLeftover?.(leftover);
  };
  try {
    const prefixes = [COPIES_PREFIX];
    const pruned = await store.inSession(signal, async (session) => {
      const plan = await planPrune(session, context, request);
      const copies = await carryOut(session, plan, { ...request, onRemoved, onLeftover });
      await removePieces(session, plan, request);
      if (plan.expiredPieces.length > 0) prefixes.push(LOG_PREFIX);
      return copies;
    });
    for (const prefix of request.dryRun ? [] : prefixes) {
      for (const name of await store.removeUnfinishedUploads(prefix, { signal }))
        onLeftover({ name, kind: 'unfinished-upload', fate: 'removed' });
    }
    return pruned;
  } catch (error) {
    if (!(error instanceof AgentError) || removed.length === 0) throw error;
    const more = removed.length > MAX_NAMED ? ` and ${removed.length - MAX_NAMED} more` : '';
    const message = `${error.message}. Removed before that: ${removed.slice(0, MAX_NAMED).join(', ')}${more}`;
    throw new AgentError(error.code, message, { cause: error, details: error.details });
  }
}

async function carryOut(
  session: StoreSession,
  plan: PrunePlan,
  request: PruneRequest,
): Promise<PrunedCopy[]> {
  const { verdicts, leftovers, storeNowMs } = plan;
  const { dryRun, onLeftover } = request;
  if (dryRun) {
    for (const name of leftovers) onLeftover?.({ name, kind: 'file', fate: 'removable' });
    return verdicts.map((verdict) => describe(verdict, storeNowMs));
  }
  const spared = await removeCopies(session, plan, request);
  for (const batch of growingBatches(leftovers)) {
    await allOrFirstError(
      batch.map(async (name) => {
        await removeInSession(session, name);
        onLeftover?.({ name, kind: 'file', fate: 'removed' });
      }),
    );
  }
  return verdicts.map((verdict) => {
    const planned = describe(verdict, storeNowMs);
    if (planned.fate === 'kept') return planned;
    const reason = spared.get(planned.manifest.id);
    return reason === undefined
      ? { ...planned, fate: 'removed' }
      : { ...planned, fate: 'kept', reasons: [reason] };
  });
}

async function removePieces(
  session: StoreSession,
  { expiredPieces }: PrunePlan,
  { dryRun, onPieces }: PruneRequest,
): Promise<void> {
  let [count, sizeBytes] = [0, 0];
  for (const batch of growingBatches(expiredPieces)) {
    if (!dryRun) await allOrFirstError(batch.map(({ name }) => removeInSession(session, name)));
    count += batch.length;
    sizeBytes += batch.reduce((sum, piece) => sum + piece.sizeBytes, 0);
    onPieces?.({ count, sizeBytes, fate: dryRun ? 'removable' : 'removed' }, expiredPieces.length);
  }
}

function describe(verdict: Verdict, storeNowMs: number): PrunedCopy {
  const { copy, isKept, reasons } = verdict;
  const { manifest, expiredAtMs } = copy;
  if (isKept) return { manifest, fate: 'kept', reasons };
  if (isRemovable(verdict, storeNowMs)) return { manifest, fate: 'removable', reasons };
  const reason =
    expiredAtMs === undefined
      ? 'expired, and will be marked after the next upload'
      : `expired, can be removed after ${new Date(expiredAtMs + MARKED_MS).toISOString()}`;
  return { manifest, fate: 'kept', reasons: [reason] };
}

/** Looks again immediately before each removal. Returns why copies had to stay, by their IDs. */
async function removeCopies(
  session: StoreSession,
  { verdicts, guards, storeNowMs }: PrunePlan,
  { onRemoved, onBatch }: PruneRequest,
): Promise<Map<string, string>> {
  const oldestFirst = verdicts.filter((each) => isRemovable(each, storeNowMs)).reverse();
  const filesOf = ({ manifest }: Verdict['copy']) => collect(session.scan(nameIn(manifest.id, '')));
  const spared = new Map<string, string>();
  let done = 0;
  for (const batch of growingBatches(oldestFirst)) {
    const guardFiles = (await collect(mapInBatches(guards, CALLS_AT_ONCE, filesOf))).flat();
    const gone = new Set<Verdict>();
    const remove = async (verdict: Verdict): Promise<void> => {
      const { copy } = verdict;
      const pinName = nameIn(copy.manifest.id, PIN_NAME);
      const files = await filesOf(copy);
      const pins = (await session.readText(pinName)) === undefined ? [] : [{ name: pinName, sizeBytes: 0 }];
      const problem = whyNotNow(copy, guards, [...files, ...guardFiles, ...pins]);
      if (problem !== undefined) {
        spared.set(copy.manifest.id, problem);
        return;
      }
      await removeInSession(session, manifestNameOf(copy.manifest.id));
      gone.add(verdict);
      for (const name of restOf(copy.manifest, files)) await removeInSession(session, name);
    };
    try {
      await allOrFirstError(batch.map(remove));
    } finally {
      for (const { copy } of batch.filter((each) => gone.has(each))) await onRemoved(copy.manifest);
    }
    onBatch?.((done += batch.length), oldestFirst.length);
  }
  return spared;
}

/** Returns the names of the files that a copy has beside its manifest. */
function restOf(manifest: CopyFacts, listed: readonly { readonly name: string }[]): string[] {
  const small = [recordNameOf(manifest), ...MARK_NAMES.map((name) => nameIn(manifest.id, name))];
  const names = listed.map(({ name }) => name);
  return [
    dataNameOf(manifest),
    ...names.filter((name) => name.startsWith(filesPrefixOf(manifest))),
    ...small.filter((name) => names.includes(name)),
  ];
}

/** The first batch has one item. So credentials that may remove only some files break one copy, not many. */
function* growingBatches<T>(items: readonly T[]): Iterable<T[]> {
  for (let start = 0, size = 1; start < items.length; size = Math.min(2 * size, 2 * CALLS_AT_ONCE)) {
    yield items.slice(start, (start += size));
  }
}

/** Waits for all work also after an error, so that it is known what is gone. */
async function allOrFirstError(work: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}
