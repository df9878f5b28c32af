import * as z from 'zod';
import { etcdId, isoTime, sha256Hex } from '../fields/identifiers.ts';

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

/** What a snapshot, a piece or a record says about its history. */
export interface HistoryClaim {
  readonly clusterId?: string | undefined;
  readonly origin?: string | undefined;
  readonly history?: SnapshotHistory | undefined;
  /** The time of a snapshot. A piece has one of the other two. */
  readonly takenAt?: string | undefined;
  readonly firstMs?: number | undefined;
  readonly afterMs?: number | undefined;
}

/** Begins the origin of a history that etcd's log does not tell apart from another one. */
export const MADE_UP_ORIGIN = 'f'.repeat(16);
/**
 * Begins the origin in the directory name of a host's pieces, if their history had none and has
 * ended. It only keeps them apart from the next history. No record and no snapshot has it.
 */
export const ENDED_WITHOUT_ORIGIN = MADE_UP_ORIGIN + '0'.repeat(16);

export function originOf({ origin, history }: HistoryClaim): string | undefined {
  return origin ?? history?.origin;
}

export function hasMadeUpOrigin({ origin }: HistoryClaim): boolean {
  return origin?.startsWith(MADE_UP_ORIGIN) === true;
}

export function historyIdOf(claim: HistoryClaim): string {
  return originOf(claim)?.slice(-12) ?? claim.clusterId ?? '';
}

/**
 * Tells whether two files or records are of one history. Without an origin, only the record of an
 * ended history can tell, by its times. Each caller decides what `unknown` means for it.
 */
export function compareHistories(
  one: HistoryClaim,
  other: HistoryClaim | EndedHistory,
): 'same' | 'other' | 'unknown' {
  if ([one.clusterId, other.clusterId].includes(undefined)) return 'unknown';
  if (one.clusterId !== other.clusterId) return 'other';
  const [origin, otherOrigin] = [originOf(one), originOf(other)];
  if (origin !== undefined && otherOrigin !== undefined) return origin === otherOrigin ? 'same' : 'other';
  if (!('replacedAt' in other)) return 'unknown';
  return (origin?.startsWith(ENDED_WITHOUT_ORIGIN) ?? isWithin(one, other)) ? 'same' : 'other';
}

function isWithin(
  { takenAt, firstMs, afterMs }: HistoryClaim,
  { sinceAt, replacedAt }: EndedHistory,
): boolean {
  const atMs = takenAt === undefined ? (firstMs ?? afterMs ?? Infinity) : Date.parse(takenAt);
  return (sinceAt === undefined || Date.parse(sinceAt) <= atMs) && atMs < Date.parse(replacedAt);
}

/** Returns the record of the history of a file, if that has ended. */
export function findEnd(file: HistoryClaim, ended: readonly EndedHistory[]): EndedHistory | undefined {
  return ended.find((each) => compareHistories(file, each) === 'same');
}

/** Returns the files that are from none of these histories. */
export function withoutEnded<F extends HistoryClaim>(
  files: readonly F[],
  ended: readonly EndedHistory[],
): F[] {
  return files.filter((file) => findEnd(file, ended) === undefined);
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
