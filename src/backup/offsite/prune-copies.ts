import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import type { KeepPolicy } from '../catalog/keep-rules.ts';
import type { RemoteCalls } from '../stores/remote-calls.ts';
import { requireOwnStore } from './claim-store.ts';
import { COPIES_PREFIX, dataNameOf, manifestNameOf, MARK_NAMES, nameIn } from './copy-names.ts';
import {
  decideCopies,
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

export interface PruneRequest {
  readonly keep: KeepPolicy;
  /** Only decides. */
  readonly dryRun: boolean;
  /** Called after each removal. */
  readonly onRemoved: (manifest: CopyManifest) => Promise<void>;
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
 * @throws {AgentError} `REMOTE_REMOVAL_REFUSED`, and the errors of `listCopies`, `requireOwnStore` and
 *   `RemoteCalls`.
 */
export async function pruneCopies(
  context: StoreContext,
  { keep, dryRun, onRemoved }: PruneRequest,
  signal: AbortSignal,
): Promise<PrunedCopy[]> {
  const { store, identity, lineage } = context;
  const listed = await listCopies(context, signal);
  await requireOwnStore(listed, identity);
  const storeNowMs = await store.timeMs(signal);
  const decisions = decideCopies(listed.copies, { keep, lineage });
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
    await removeFiles(store, findLeftovers(listed, storeNowMs), signal);
    await store.removeUnfinishedUploads(COPIES_PREFIX, { signal });
  }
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
  const { files } = await store.listFiles({ prefixes, textNames: [] }, { signal });
  const problem = whyNotNow(copy, guards, files);
  if (problem !== undefined) return problem;
  const marks = MARK_NAMES.map((name) => nameIn(manifest.id, name));
  await removeFiles(store, [manifestNameOf(manifest.id), dataNameOf(manifest), ...marks], signal);
  return undefined;
}
