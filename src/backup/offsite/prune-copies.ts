import { AgentError } from '../../base/agent-error.ts';
import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import type { KeepPolicy } from '../catalog/keep-rules.ts';
import type { RemoteCalls } from '../stores/remote-calls.ts';
import { requireOwnStore } from './claim-store.ts';
import { COPIES_PREFIX, dataNameOf, manifestNameOf, MARK_NAMES, nameIn, PIN_NAME } from './copy-names.ts';
import {
  decideCopies,
  findAssumedAbsent,
  findGuards,
  findLeftovers,
  isRemovable,
  MARKED_MS,
  whyNotNow,
  type CopyDecision,
} from './copy-retention.ts';
import { isTrusted, listCopies, type OffsiteCopy } from './list-copies.ts';
import type { StoreContext } from './offsite-context.ts';
import { removeFiles } from './remove-files.ts';

/** The length of a message is limited. */
const MAX_NAMED = 50;

export interface PruneRequest {
  readonly keep: KeepPolicy;
  /** Only decides. */
  readonly dryRun: boolean;
  /** Called after each removal. */
  readonly onRemoved: (manifest: CopyManifest) => Promise<void>;
  /** Called for each file that belongs to no copy, after its removal. A dry run finds no unfinished uploads. */
  readonly onLeftover?: (leftover: Leftover) => void;
}

export interface Leftover {
  readonly name: string;
  readonly kind: 'file' | 'unfinished-upload';
  readonly fate: 'removable' | 'removed';
}

export interface PrunedCopy {
  readonly manifest: CopyManifest;
  readonly fate: 'kept' | 'removable' | 'removed';
  readonly reasons: readonly string[];
}

/**
 * Removes the copies that no rule keeps and that a host marked at least a day ago. Also removes the files
 * of interrupted uploads and removals. Several hosts can do this at the same time.
 *
 * A removal begins with the manifest, so a copy without its file is never listed. After a failure or a
 * crash, the next call removes the rest, at the latest after two days.
 *
 * @param context - `store` needs the permission to remove files.
 * @returns All copies, also those that no host of this cluster signed. These are never removed.
 * @throws {AgentError} `REMOTE_LIST_INCOMPLETE`, `REMOTE_REMOVAL_REFUSED`, and the errors of `listCopies`,
 *   `requireOwnStore` and `RemoteCalls`. The message names what was removed before the failure.
 */
export async function pruneCopies(
  context: StoreContext,
  request: PruneRequest,
  signal: AbortSignal,
): Promise<PrunedCopy[]> {
  const removed: string[] = [];
  const onRemoved = async (manifest: CopyManifest): Promise<void> => {
    removed.push(manifest.id);
    await request.onRemoved(manifest);
  };
  const onLeftover = (leftover: Leftover): void => {
    if (leftover.fate === 'removed') removed.push(leftover.name);
    request.onLeftover?.(leftover);
  };
  try {
    return await prune(context, { ...request, onRemoved, onLeftover }, signal);
  } catch (error) {
    if (!(error instanceof AgentError) || removed.length === 0) throw error;
    const more = removed.length > MAX_NAMED ? ` and ${removed.length - MAX_NAMED} more` : '';
    const message = `${error.message}. Removed before that: ${removed.slice(0, MAX_NAMED).join(', ')}${more}`;
    throw new AgentError(error.code, message, { cause: error, details: error.details });
  }
}

async function prune(
  context: StoreContext,
  { keep, dryRun, onRemoved, onLeftover }: Required<PruneRequest>,
  signal: AbortSignal,
): Promise<PrunedCopy[]> {
  const { store, identity, lineage } = context;
  const listed = await listCopies(context, signal);
  await requireOwnStore(listed, { identity });
  const storeNowMs = await store.timeMs(signal);
  const decisions = decideCopies(listed.copies, { keep, lineage });
  await requireAbsent(store, findAssumedAbsent(decisions, listed, storeNowMs), signal);
  const guards = findGuards(decisions);
  const pruned = new Map(decisions.map((each) => [each, describe(each, storeNowMs)]));
  if (!dryRun) {
    const oldestFirst = decisions.filter((each) => isRemovable(each, storeNowMs)).reverse();
    for (const decision of oldestFirst) {
      const { copy } = decision;
      const { manifest } = copy;
      const problem = await removeUnlessNeeded(store, { copy, guards }, signal);
      if (problem === undefined) await onRemoved(manifest);
      pruned.set(decision, {
        manifest,
        ...(problem === undefined ? { fate: 'removed', reasons: [] } : { fate: 'kept', reasons: [problem] }),
      });
    }
  }
  await removeLeftovers(store, findLeftovers(listed, storeNowMs), { dryRun, onLeftover }, signal);
  const others = listed.copies.filter((copy) => !isTrusted(copy));
  return [
    ...pruned.values(),
    ...others.map(({ manifest, signatureProblem = '' }) => ({
      manifest,
      fate: 'kept' as const,
      reasons: [`not trusted: ${signatureProblem}`],
    })),
  ];
}

/** Asks for each file by its name. */
async function requireAbsent(
  store: RemoteCalls,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (names.length === 0) return;
  const { texts } = await store.listFiles({ prefixes: [], textNames: [], alsoRead: names }, { signal });
  const [found] = texts.keys();
  if (found === undefined) return;
  const message = `${found} exists, but was not in the list of the store. Nothing was removed`;
  throw new AgentError('REMOTE_LIST_INCOMPLETE', message);
}

async function removeLeftovers(
  store: RemoteCalls,
  names: readonly string[],
  { dryRun, onLeftover }: Required<Pick<PruneRequest, 'dryRun' | 'onLeftover'>>,
  signal: AbortSignal,
): Promise<void> {
  for (const name of names) {
    // One at a time, so that it is known after a failure which ones are gone.
    if (!dryRun) await removeFiles(store, [name], signal);
    onLeftover({ name, kind: 'file', fate: dryRun ? 'removable' : 'removed' });
  }
  if (dryRun) return;
  for (const name of await store.removeUnfinishedUploads(COPIES_PREFIX, { signal })) {
    onLeftover({ name, kind: 'unfinished-upload', fate: 'removed' });
  }
}

function describe(decision: CopyDecision, storeNowMs: number): PrunedCopy {
  const { copy, isKept, reasons } = decision;
  const { manifest, expiredAtMs } = copy;
  if (isKept) return { manifest, fate: 'kept', reasons };
  if (isRemovable(decision, storeNowMs)) return { manifest, fate: 'removable', reasons };
  const reason =
    expiredAtMs === undefined
      ? 'expired, and will be marked after the next upload'
      : `expired, can be removed after ${new Date(expiredAtMs + MARKED_MS).toISOString()}`;
  return { manifest, fate: 'kept', reasons: [reason] };
}

/** Looks again immediately before the removal. Returns why the copy must stay. */
async function removeUnlessNeeded(
  store: RemoteCalls,
  { copy, guards }: { readonly copy: OffsiteCopy; readonly guards: readonly OffsiteCopy[] },
  signal: AbortSignal,
): Promise<string | undefined> {
  const { manifest } = copy;
  const prefixes = [copy, ...guards].map((each) => nameIn(each.manifest.id, ''));
  const alsoRead = [nameIn(manifest.id, PIN_NAME)];
  const { files, texts } = await store.listFiles({ prefixes, textNames: [], alsoRead }, { signal });
  const pins = [...texts].map(([name, text]) => ({ name, sizeBytes: Buffer.byteLength(text) }));
  const problem = whyNotNow(copy, guards, [...files, ...pins]);
  if (problem !== undefined) return problem;
  const marks = MARK_NAMES.map((name) => nameIn(manifest.id, name));
  await removeFiles(store, [manifestNameOf(manifest.id), dataNameOf(manifest), ...marks], signal);
  return undefined;
}
