import type { UnusableSnapshot } from '../../backup/catalog/storage/unusable-snapshots.ts';
import { chainsOf, highestRevisionOf } from '../../backup/histories/group-files.ts';
import type { KnownStore } from '../../backup/histories/map-histories.ts';
import type { OffsiteContext } from '../../backup/offsite/store/offsite-context.ts';
import {
  chooseInStore,
  storeFactsOf,
  unreadCopiesIn,
} from '../../backup/offsite/stored-copies/choose-copy.ts';
import {
  isTrusted,
  listCopies,
  listLiveCopies,
  type OffsiteCopies,
} from '../../backup/offsite/stored-copies/list-copies.ts';
import { openStoredLog, type StoredLog } from '../../backup/offsite/stored-log/stored-log.ts';
import { windowFor, type StoredWindow } from '../../backup/offsite/stored-log/stored-window.ts';
import { chooseNewest } from '../../backup/points/choose-point.ts';
import { lastTimeOf } from '../../backup/points/point-bases.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { withTimeLimit } from '../../base/time/time-limit.ts';
import { noAnswerText } from '../../base/time/within-time.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import type { WantedPoint } from '../../formats/log/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { LogAfterCopy } from '../../health/advice/actions/recommend-copy.ts';
import type { SourceTask } from './source-task.ts';

/** The time limit of each list, so that a store that hangs does not hold up a restore. */
const LIST_TIMEOUT_MS = { now: 10_000, time: 30_000, revision: 30_000 };

/** What the off-site store had when a request began. The choice and the advice share it. */
export interface StoreView {
  /** The copies in the store that are signed, verified and undisputed. */
  readonly copies: readonly SnapshotManifest[];
  /** The same copies, for the map of histories. */
  readonly facts?: KnownStore;
  /** Whether another history of the newest copy's cluster ID can be meant. */
  readonly hasChoice?: boolean;
  /** The copy with the newest data. After the loss of all hosts, it is of another cluster. */
  readonly newest?: SnapshotManifest | undefined;
  /** Present if the log continues `newest` with more writes, or could not be listed. */
  readonly logAfterNewest?: LogAfterCopy | undefined;
  /** Another cluster that stored copies at the same time. */
  readonly otherClusterId?: string | undefined;
  /** The highest revision in the log, and in the trusted copies without a future date. */
  readonly highestRevision: number;
  /** The listed copies that the store did not give. */
  readonly unread?: readonly UnusableSnapshot[];
  readonly log?: ViewedLog;
  /** Why the copies could not be listed. */
  readonly problem?: AgentError;
}

interface ViewedLog {
  /** Reads the pieces in the store. It needs no closing, because its thread ends by itself. */
  readonly reader: Pick<StoredLog, 'name' | 'read' | 'readAhead' | 'problems' | 'rejectedKey' | 'unread'>;
  /** Returns the pieces near the wanted point, or all. Asks the store only once for each. */
  readonly list: (part: 'near' | 'all') => Promise<PieceSummary[]>;
}

export const NO_STORE: StoreView = { copies: [], highestRevision: 0 };

/** Lists the copies, and the log near a point. That needs no key. Never rejects. */
export async function viewStore(
  { store, identities, signal }: Pick<SourceTask, 'store' | 'identities' | 'signal'>,
  wanted: WantedPoint,
): Promise<StoreView> {
  if (store === undefined) return NO_STORE;
  const timeoutMs = LIST_TIMEOUT_MS[wanted.by];
  const late = (): AgentError => new AgentError('TIMED_OUT', noAnswerText(timeoutMs));
  // With a secret key, lists have no time limit, because the operator has asked for the store.
  const limited = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    identities.length > 0
      ? work(signal)
      : withTimeLimit({ clock: store.clock, timeoutMs, signal, late }, work);
  const reader = openStoredLog({ context: store, identities });
  const lists: Record<string, Promise<PieceSummary[]>> = {};
  const list: ListLog = (window) =>
    (lists[JSON.stringify(window)] ??= limited((each) => reader.list(window, each)));
  try {
    // The list for an earlier point includes expired copies, because one can be its base.
    const listed = await limited((each) => (wanted.by === 'now' ? listLiveCopies : listCopies)(store, each));
    const chooser = { ...store, alarms: await store.alarmsOfMember?.() };
    const facts = storeFactsOf(listed, chooser);
    const copies = facts.copies.map(({ manifest }) => manifest);
    const pieces = await list(windowFor({ by: 'now' }, copies)).catch(() => undefined);
    const { best, passedOver, secondClusterId } = chooseInStore({ ...listed, pieces }, chooser, 'point');
    // Advice must not lead to data that the cluster has left behind.
    const newest = ['displaced', 'given up'].includes(best?.history.standing ?? '')
      ? undefined
      : best?.snapshot;
    const logAfterNewest = newest && (await findLogAfter({ copy: newest, copies }, store, pieces, list));
    return {
      copies,
      facts,
      hasChoice: passedOver.some(({ clusterId }) => clusterId === newest?.clusterId),
      newest,
      logAfterNewest,
      unread: unreadCopiesIn(listed),
      otherClusterId: secondClusterId,
      highestRevision: highestRevisionIn(listed, pieces, logAfterNewest),
      log: { reader, list: (part) => list(part === 'all' ? {} : windowFor(wanted, copies)) },
    };
  } catch (error) {
    const problem = asAgentError(error);
    return { ...NO_STORE, problem, log: { reader, list: () => Promise.reject(problem) } };
  }
}

function highestRevisionIn(
  { copies }: OffsiteCopies,
  pieces: readonly PieceSummary[] = [],
  log?: LogAfterCopy,
): number {
  const ofLog = Math.max(highestRevisionOf({ pieces }), log?.revisionAtMost ?? 0);
  return copies
    .filter((copy) => isTrusted(copy) && copy.isFutureDated !== true)
    .reduce((highest, { manifest }) => Math.max(highest, manifest.revision), ofLog);
}

type ListLog = (window: StoredWindow) => Promise<PieceSummary[]>;

/** Returns how far the stored log continues a copy. `recent` is `undefined` if its list failed. */
async function findLogAfter(
  { copy, copies }: { readonly copy: SnapshotManifest; readonly copies: readonly SnapshotManifest[] },
  { lineage, records }: OffsiteContext,
  recent: readonly PieceSummary[] | undefined,
  list: ListLog,
): Promise<LogAfterCopy | undefined> {
  if (lineage({ ...copy, revision: Infinity }) === 'discarded') return undefined;
  // An unknown log counts as continuing the copy, because `--at now` never gives less than it.
  const unknown = { revisionAtMost: copy.revision, untilMs: Date.parse(copy.takenAt) };
  if (recent === undefined) return unknown;
  const own = recent.filter(({ clusterId }) => clusterId === copy.clusterId);
  // A piece has no revision if etcd died right after its entries. It can have newer writes.
  if (own.every(({ revisionAtMost = Infinity }) => revisionAtMost <= copy.revision)) return undefined;
  const endIn = (pieces: readonly PieceSummary[]): LogAfterCopy | undefined => {
    const chains = chainsOf({ snapshots: copies, pieces }, records?.());
    const { route } = chooseNewest({ chains, snapshots: [copy] }, copy.clusterId) ?? {};
    const [revisionAtMost, untilMs] = [route?.revisionAtMost ?? 0, route && lastTimeOf(route)];
    return untilMs !== undefined && revisionAtMost > copy.revision ? { revisionAtMost, untilMs } : undefined;
  };
  // The whole log is the fallback: a 3.4 snapshot can have the index of a much earlier write.
  return endIn(own) ?? (await list({}).then(endIn, () => unknown));
}
