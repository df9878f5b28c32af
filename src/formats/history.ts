import * as z from 'zod';
import { etcdId, isoTime, sha256Hex } from './identifiers.ts';

// etcd derives the cluster ID from the token and the URLs. So its restore tool, a cluster that is
// founded again, and a disk that is put back all repeat the ID, the indices and the revisions.

const index = z.int().nonnegative();

/** The name of a history for operators. See `historyIdOf`. */
export const historyId = z
  .string()
  .max(16)
  .regex(/^[0-9a-f]{12,16}$/, 'is not the ID of a history');

/**
 * The index and a hash of the last request up to an entry of the log, or `none`. Each request has
 * an ID from the clock, so two logs with the same link have the same requests up to there.
 */
export const requestLink = z
  .string()
  .max(32)
  .regex(/^(none|\d{1,16}-[0-9a-f]{8})$/);

export const MAX_ENDED_HISTORIES = 32;

/** The history of a snapshot, and its place in the log. */
export const snapshotHistory = z.object({
  origin: sha256Hex.optional(),
  /** The snapshot has the effects of all entries up to this one. Missing without the log. */
  index: index.optional(),
  /** It has no effect of an entry after this one. Only etcd 3.4 leaves a span between the two. */
  lastIndex: index.optional(),
  link: requestLink.optional(),
  /** The histories that an operator gave up for this one. */
  replaces: z.array(historyId).max(MAX_ENDED_HISTORIES).optional(),
});
export type SnapshotHistory = z.infer<typeof snapshotHistory>;

const history = z.object({
  clusterId: etcdId,
  origin: sha256Hex.optional(),
  /** When the agent saw it replace another history. Missing for the first one of a host. */
  sinceAt: isoTime.optional(),
});

/** A history that another one replaced, without a restore by the agents. */
export const endedHistory = history.extend({
  /** The highest revision that its snapshots and pieces can have. */
  revision: index,
  hasSnapshot: z.boolean(),
  /** When the agent saw the next history. */
  replacedAt: isoTime,
  nextClusterId: etcdId,
  /** The operator has accepted the next history. */
  isAccepted: z.boolean(),
});
export type EndedHistory = z.infer<typeof endedHistory>;
export const endedHistories = z.array(endedHistory).max(MAX_ENDED_HISTORIES);

/** What one host knows about histories. */
export const knownHistories = z.object({
  /** The history in which the member last had quorum. After a fork, `logOrigin` is the old one. */
  present: history.extend({ logOrigin: sha256Hex.optional() }),
  ended: endedHistories,
});
export type KnownHistories = z.infer<typeof knownHistories>;

/** Parameters of `history.announce`. Members with quorum under one leader have one history. */
export const historyAnnouncement = knownHistories.extend({ leaderId: etcdId, term: index });
export type HistoryAnnouncement = z.infer<typeof historyAnnouncement>;

/** An entry that a history has committed, and an upper bound of the revision after it. */
export const committedEnd = history
  .omit({ sinceAt: true })
  .extend({ lastIndex: index, link: requestLink.optional(), revision: index });
export type CommittedEnd = z.infer<typeof committedEnd>;

/** Whether the log of a member has such an entry. See `compareEnd`. */
export const endComparison = z.enum(['has', 'forked', 'unknown']);
export type EndComparison = z.infer<typeof endComparison>;

export const ACCEPT_HISTORY_METHOD = {
  params: z.strictObject({ requestedBy: z.string().max(256) }),
  result: z.object({
    /** The history that serves. */
    history: historyId,
    /** The histories that this call gave up. */
    replaced: z.array(historyId),
    warnings: z.array(z.string()),
  }),
} as const;

/** What a snapshot or a piece says about its history. */
export interface HistoryClaim {
  readonly clusterId?: string | undefined;
  readonly origin?: string | undefined;
  /** When the file was written, in milliseconds since 1970. */
  readonly atMs?: number | undefined;
}

export interface SnapshotClaim {
  readonly clusterId?: string | undefined;
  readonly history?: SnapshotHistory | undefined;
  readonly takenAt?: string | undefined;
}

export function claimOfSnapshot({ clusterId, history, takenAt }: SnapshotClaim): HistoryClaim {
  return {
    clusterId,
    origin: history?.origin,
    atMs: takenAt === undefined ? undefined : Date.parse(takenAt),
  };
}

export function historyIdOf({ clusterId = '', origin }: HistoryClaim): string {
  return origin?.slice(-12) ?? clusterId;
}

/** Whether a file is from an ended history. A file without an origin has only its time to tell. */
export function isOfEnded(
  { clusterId, origin, atMs = Infinity }: HistoryClaim,
  ended: EndedHistory,
): boolean {
  if (clusterId !== ended.clusterId) return false;
  if (origin !== undefined) return origin === ended.origin;
  const sinceMs = ended.sinceAt === undefined ? -Infinity : Date.parse(ended.sinceAt);
  return sinceMs <= atMs && atMs < Date.parse(ended.replacedAt);
}

/** Returns the snapshots that are from none of these histories. */
export function withoutEnded<S extends SnapshotClaim>(
  snapshots: readonly S[],
  ended: readonly EndedHistory[],
): S[] {
  return snapshots.filter((each) => !ended.some((one) => isOfEnded(claimOfSnapshot(each), one)));
}

/** Whether two snapshots of one cluster ID name different histories. */
export function namesOtherHistory(
  { history: one }: SnapshotClaim,
  { history: other }: SnapshotClaim,
): boolean {
  return one?.origin !== undefined && other?.origin !== undefined && one.origin !== other.origin;
}

/** Returns the IDs of the histories that operators gave up, as these snapshots tell. */
export function replacedHistoriesIn(snapshots: readonly SnapshotClaim[]): Set<string> {
  return new Set(snapshots.flatMap(({ history }) => history?.replaces ?? []));
}

/** Returns the ended histories with data, which the operator has neither restored nor given up. */
export function openHistories(known: KnownHistories | undefined): EndedHistory[] {
  return (known?.ended ?? []).filter(
    (each) => each.nextClusterId === known?.present.clusterId && awaitsDecision(each),
  );
}

export function awaitsDecision({ isAccepted, hasSnapshot, revision }: EndedHistory): boolean {
  return !isAccepted && hasSnapshot && revision > 1;
}

/** A plan has this text in `lossUnknown` if it goes back to an ended history. */
export const LOSS_OF_ENDED = 'the snapshot is from an ended history, and lacks all writes of the present one';
