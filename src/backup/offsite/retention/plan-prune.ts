import { AgentError } from '../../../base/errors/agent-error.ts';
import { mapInBatches } from '../../../base/tasks/batches.ts';
import { baseIndexOf } from '../../catalog/ranking/base-index.ts';
import type { KeepPolicy } from '../../catalog/retention/keep-rules.ts';
import { HAS_LOST_DATA } from '../../catalog/retention/retention.ts';
import { CALLS_AT_ONCE, type StoreSession } from '../../stores/thread/store-session.ts';
import { readTrustInStore } from '../signatures/copy-trust.ts';
import type { StoreContext } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { withDirectories, type CopyDirectory } from '../stored-copies/copy-directories.ts';
import { CopyReader } from '../stored-copies/copy-reader.ts';
import { isUsable } from '../stored-copies/list-copies.ts';
import { listPieces, type StoredPiece } from '../stored-log/list-pieces.ts';
import {
  briefOf,
  findAssumedAbsent,
  findAssumedManifests,
  findGuards,
  findLeftovers,
  RetentionFold,
  type CopyRules,
  type Verdict,
} from './copy-retention.ts';
import { expirePieces, type StoredBase } from './expire-pieces.ts';

export interface PruneRules {
  readonly keep: KeepPolicy;
  /** How long the pieces of the log stay. Default: a day, also for a cluster that no longer keeps its log. */
  readonly logWindowMs?: number | undefined;
}

const DEFAULT_LOG_WINDOW_MS = 24 * 3_600_000;

export interface PrunePlan {
  /** For each copy. Newest data first, and last those that no host of this cluster signed. */
  readonly verdicts: readonly Verdict[];
  /** See `findGuards`. */
  readonly guards: readonly Verdict['copy'][];
  /** See `findLeftovers`. */
  readonly leftovers: readonly string[];
  /** See `expirePieces`. */
  readonly expiredPieces: readonly StoredPiece[];
  readonly storeNowMs: number;
}

/**
 * Decides what `pruneCopies` removes, and changes nothing. Holds only the manifests of the copies that
 * stay, and of the others what the result needs.
 *
 * @throws {AgentError} `REMOTE_LIST_INCOMPLETE`, and the errors of `CopyReader`.
 */
export async function planPrune(
  session: StoreSession,
  context: StoreContext,
  { keep, logWindowMs = DEFAULT_LOG_WINDOW_MS }: PruneRules,
): Promise<PrunePlan> {
  const trust = await readTrustInStore(context, session);
  const storeNowMs = await session.timeMs();
  const { assumedManifests, bases, ...plan } = await withDirectories(session, (list) => {
    const reader = new CopyReader({ session, trust, storeNowMs, skipsRecords: true });
    return decide(list(), reader, { keep, lineage: context.lineage });
  });
  await requireAbsent(session, assumedManifests);
  const { pieces } = await listPieces({ session, trust }, {});
  const { expired, baseIds } = expirePieces(pieces, bases, storeNowMs - logWindowMs);
  const verdicts = plan.verdicts.map((verdict) =>
    verdict.isKept || !baseIds.has(verdict.copy.manifest.id)
      ? verdict
      : { ...verdict, isKept: true, reasons: ['base of the log'] },
  );
  await requireAbsent(session, findAssumedAbsent(verdicts, storeNowMs));
  return { ...plan, verdicts, expiredPieces: expired, storeNowMs };
}

interface Decided extends Pick<PrunePlan, 'verdicts' | 'guards' | 'leftovers'> {
  /** See `findAssumedManifests`. */
  readonly assumedManifests: readonly string[];
  readonly bases: readonly StoredBase[];
}

async function decide(
  directories: AsyncIterable<CopyDirectory>,
  reader: CopyReader,
  rules: CopyRules,
): Promise<Decided> {
  const fold = new RetentionFold(rules);
  const untrusted: Verdict[] = [];
  const leftovers: string[] = [];
  const assumedManifests: string[] = [];
  const bases: StoredBase[] = [];
  const read = async (directory: CopyDirectory) => ({ directory, ...(await reader.read(directory)) });
  for await (const { directory, copy, unusable } of mapInBatches(directories, CALLS_AT_ONCE, read)) {
    if (copy === undefined && unusable !== undefined) continue;
    const copies = copy === undefined ? [] : [copy];
    const names = findLeftovers({ copies, files: directory.files }, await reader.storeNowMs());
    leftovers.push(...names);
    assumedManifests.push(...findAssumedManifests(names, directory.files));
    if (copy === undefined) continue;
    bases.push(...asBase(copy, rules));
    if (copy.signatureProblem === undefined) fold.add(copy);
    else
      untrusted.push({
        copy: briefOf(copy),
        isKept: true,
        reasons: [`not trusted: ${copy.signatureProblem}`],
      });
  }
  await reader.finish();
  const verdicts = fold.end();
  return {
    verdicts: [...verdicts, ...untrusted],
    guards: findGuards(verdicts),
    leftovers,
    assumedManifests,
    bases,
  };
}

function asBase(copy: OffsiteCopy, { lineage }: CopyRules): StoredBase[] {
  const { id, clusterId, takenAt, history } = copy.manifest;
  const index = baseIndexOf(copy.manifest);
  if (!isUsable(copy) || clusterId === undefined || index === undefined) return [];
  const isOfEnded = copy.pinReason === HAS_LOST_DATA || lineage(copy.manifest) === 'ended';
  return [{ id, clusterId, index, history, isOfEnded, takenAtMs: Date.parse(takenAt) }];
}

/** Asks for each file by its name. A server can leave out files of a list without a sign. */
async function requireAbsent(session: StoreSession, names: Iterable<string>): Promise<void> {
  const ask = async (name: string) => ({ name, found: await session.readText(name) });
  for await (const { name, found } of mapInBatches(names, 2 * CALLS_AT_ONCE, ask)) {
    if (found === undefined) continue;
    if ('failure' in found && found.failure.kind !== 'state') {
      throw new AgentError(found.failure.code, `${found.failure.message}. Nothing was removed`);
    }
    const message = `${name} exists, but was not in the list of the store. Nothing was removed`;
    throw new AgentError('REMOTE_LIST_INCOMPLETE', message);
  }
}
