import { systemClock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { readLinearizably } from '../../etcd/client/cluster-reads.ts';
import { isLearnerRefusal, isNotAllowed } from '../../etcd/client/connection/grpc-failure.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import type { LogIdentity } from '../../etcd/wal/records/record-data.ts';
import type { Checkpoint } from '../../formats/log/log-piece.ts';
import type { MemberFacts } from '../../formats/recovery/membership.ts';

/**
 * Whether a member has all entries that its cluster had committed when it was asked. `unknown`: it
 * cannot be asked, after a refused login, or as a learner for which no voting member answers. Its log
 * must still be followed.
 */
export type Standing = 'current' | 'behind' | 'unknown';

export interface MemberAccess {
  readonly etcd: Pick<EtcdClient, 'status' | 'range'>;
  /** Reads the index and the revisions from one transaction of the member's database. */
  readonly readDatabase: (signal: AbortSignal) => Promise<Checkpoint | undefined>;
}

/** Returns where the log of a voting member stands after a linearizable read. */
export type AskVoter = (signal: AbortSignal) => Promise<MemberFacts['position']>;

const TIMEOUT_MS = 2000;
/** The first read that hangs ends sooner, because the last entries of a lost quorum wait for it. */
const FIRST_TIMEOUT_MS = 1000;
/** The waits until a member has applied the entries in its log, which takes a moment. */
const APPLY_WAITS_MS = [0, 0, 5, 20, 75];
/** The waits until a learner has the entries of a voting member. No write waits for a learner. */
const LEARNER_WAITS_MS = [0, 5, 20, 75, 200, 700];
/** etcd writes its database every 100 ms. */
const COMMIT_WAITS_MS = [0, 120, 120];

/** The questions of the archive to its member. Only an abort makes them fail. */
export class AskedMember {
  /** The release in the last answer. */
  version: string | undefined;
  askVoter: AskVoter | undefined;
  readonly #access: MemberAccess;

  constructor(access: MemberAccess) {
    this.#access = access;
  }

  async status(signal: AbortSignal): Promise<MemberStatus | undefined> {
    const status = await this.#access.etcd.status(AbortSignal.timeout(TIMEOUT_MS)).catch(() => undefined);
    signal.throwIfAborted();
    this.version = status?.version ?? this.version;
    return status;
  }

  /** A member names its leader also while it lacks entries. Only a linearizable read tells. */
  async standing(wasCurrent: boolean, signal: AbortSignal): Promise<Standing> {
    const read = (timeoutMs: number): Promise<Standing> =>
      readLinearizably(this.#access.etcd, AbortSignal.timeout(timeoutMs)).then(
        () => 'current',
        (error: unknown) => (isNotAllowed(error) || isLearnerRefusal(error) ? 'unknown' : 'behind'),
      );
    const first = wasCurrent ? await read(FIRST_TIMEOUT_MS) : 'unknown';
    if (first !== 'unknown') return first;
    const status = await this.status(signal);
    if (status?.leaderId === undefined) return 'behind';
    const standing = await (status.isLearner ? this.#standingOfLearner(signal) : read(TIMEOUT_MS));
    return standing === 'unknown' && status.leaderId === status.memberId ? 'current' : standing;
  }

  /** A learner refuses the read. It is current once it has applied as much as a voter with its leader. */
  async #standingOfLearner(signal: AbortSignal): Promise<Standing> {
    const voter = await this.askVoter?.(signal);
    if (voter === undefined) return 'unknown';
    for (const waitMs of LEARNER_WAITS_MS) {
      if (waitMs > 0) await systemClock.sleep(waitMs, signal);
      const own = await this.status(signal);
      if (own === undefined || own.leaderId !== voter.leaderId || own.raftTerm !== voter.term) break;
      if (own.raftAppliedIndex >= voter.index) return 'current';
    }
    return 'behind';
  }

  /**
   * Returns an upper bound of the revision after an entry, and a checkpoint if the member was at
   * rest. Both need two answers, because etcd reads the revision of a status before its indices.
   * They rest on the applied index, because `positionOf` can be ahead of the data.
   *
   * @param first - An earlier answer of the member.
   */
  async revisionAfter(
    index: number,
    first: MemberStatus,
    signal: AbortSignal,
  ): Promise<{ readonly atMost?: number; readonly checkpoint?: Checkpoint }> {
    let earlier = first;
    for (const waitMs of APPLY_WAITS_MS) {
      if (earlier.raftAppliedIndex >= index) break;
      if (waitMs > 0) await systemClock.sleep(waitMs, signal);
      const next = await this.status(signal);
      if (!isOfLog(next, first)) return {};
      earlier = next;
    }
    const later = await this.status(signal);
    if (!isOfLog(later, first) || later.raftAppliedIndex < earlier.raftAppliedIndex) return {};
    const { revision, raftIndex } = later;
    // Each entry adds at most 1.
    const atMost = revision + Math.max(0, index - earlier.raftAppliedIndex);
    return raftIndex === earlier.raftAppliedIndex
      ? { atMost, checkpoint: { index: raftIndex, revision } }
      : { atMost };
  }

  /** Returns a checkpoint from the database. Waits a moment for one at `wantedIndex` or later. */
  async storedCheckpoint(wantedIndex: number, signal: AbortSignal): Promise<Checkpoint | undefined> {
    // These releases store the index of an entry before its effect.
    if (/^3\.5\.[012]$/.test(this.version ?? '')) return undefined;
    let found: Checkpoint | undefined;
    for (const waitMs of COMMIT_WAITS_MS) {
      if (waitMs > 0) await systemClock.sleep(waitMs, signal);
      found = await this.#access.readDatabase(AbortSignal.timeout(FIRST_TIMEOUT_MS)).catch(() => undefined);
      if (found === undefined || found.index >= wantedIndex) break;
    }
    return found;
  }
}

export function isOfLog(status: MemberStatus | undefined, log: LogIdentity): status is MemberStatus {
  return status?.clusterId === log.clusterId && status.memberId === log.memberId;
}
