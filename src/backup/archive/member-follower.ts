import { limitGarbage } from '../../base/limit-garbage.ts';
import type { MemberStatus } from '../../etcd/client/maintenance.ts';
import type { ChainId } from '../../formats/log-piece.ts';
import { beginFollowing, isOfLog, type BeginParts, type Following } from './begin-following.ts';

export interface FollowerParts extends BeginParts {
  /** Returns `undefined` if the member does not answer. */
  readonly status: (signal: AbortSignal) => Promise<MemberStatus | undefined>;
  /** Whether the member cannot show within seconds that it has all committed entries. */
  readonly isBehind: (signal: AbortSignal) => Promise<boolean>;
  /** Whether this host is a stray. It gets no pieces: a later log could seem to continue them. */
  readonly isStray: (signal: AbortSignal) => Promise<boolean>;
  readonly onOtherHistory: (ended: ChainId) => void;
}

/** How often to ask an idle member for its status. Its log does not show that it is cut off. */
const ASK_IDLE_MS = 3000;
const ASK_UNWELL_MS = 1000;
/** A member that stays behind the stored entries for this long has another history. */
const CATCH_UP_MS = 30_000;
/** The attempts of a look: the first, one for a swapped directory, and one for a new history. */
const MAX_BEGINNINGS = 3;
/** How often a look asks whether the member has applied the new entries, which takes a moment. */
const MAX_APPLY_CHECKS = 5;

const STRAY = 'this host lost its data, and its etcd then founded a new cluster of one member';

/** Copies the committed entries of the member's log to the pieces, one look at a time. */
export class MemberFollower {
  following: Following | undefined;
  readonly #parts: FollowerParts;
  #ended: ChainId | undefined;
  #asked: { readonly atMs: number; readonly problem: string | undefined } | undefined;
  #behindSinceMs: number | undefined;

  constructor(parts: FollowerParts) {
    this.#parts = parts;
  }

  /**
   * @param isThorough - Whether to ask the member also if its log is unchanged.
   * @returns Why the pieces can lack entries that the cluster has committed.
   */
  async look(isThorough: boolean, signal: AbortSignal): Promise<string | undefined> {
    const startedMs = this.#parts.clock.now();
    try {
      const hasNews = (await this.following?.cursor.hasNews()) ?? false;
      const asks = hasNews || isThorough || this.#mustAsk(startedMs);
      if (asks) this.#asked = { atMs: startedMs, problem: await this.#ask(hasNews, signal) };
      return await this.#noteResult(startedMs, asks);
    } catch (error) {
      this.forget();
      throw error;
    }
  }

  /** Drops the position in the log, so that the next look finds it again from the files. */
  forget(): void {
    [this.following, this.#asked, this.#behindSinceMs] = [undefined, undefined, undefined];
  }

  /**
   * Copies the new entries, and returns the problem of the member, if any. A member that was away
   * must first show that it has caught up, because it names its leader before it has all writes.
   */
  async #ask(hasNews: boolean, signal: AbortSignal): Promise<string | undefined> {
    const wasWell = this.#asked !== undefined && this.#asked.problem === undefined;
    const isBehind = !wasWell && (await this.#parts.isBehind(signal));
    return (
      (await this.#follow(hasNews, signal)) ??
      (isBehind ? 'the member has not caught up with its leader' : undefined)
    );
  }

  async #noteResult(startedMs: number, wasAsked: boolean): Promise<string | undefined> {
    const problem = this.#asked?.problem;
    if (problem === undefined) await this.following?.appender.noteUnchanged(startedMs, wasAsked);
    else this.following?.appender.noteUnwell();
    return problem;
  }

  #mustAsk(nowMs: number): boolean {
    if (this.#asked === undefined) return true;
    const { atMs, problem } = this.#asked;
    if (problem === undefined && this.following?.cursor.entries.isWaiting === true) return true;
    return nowMs < atMs || nowMs - atMs >= (problem === undefined ? ASK_IDLE_MS : ASK_UNWELL_MS);
  }

  async #follow(hasNews: boolean, signal: AbortSignal): Promise<string | undefined> {
    for (let count = 0; count < MAX_BEGINNINGS; count += 1) {
      // The status is read before the log, so that the log has all that is reported as applied.
      const answer = await this.#parts.status(signal);
      const isNew = this.following === undefined;
      if (isNew && (await this.#parts.isStray(signal))) return STRAY;
      const following = (this.following ??= await this.#begin(answer, signal));
      if (following === undefined) return 'the log of the member has no committed request yet';
      const status = isOfLog(answer, following.identity) ? answer : undefined;

      const outcome = await this.#copy(following, { status, hasNews }, signal);
      if (outcome === 'copied') return await this.#finish(following, status, signal);
      if (outcome === 'other history') this.#end(following.appender.chain);
      this.forget();
    }
    return 'the log of the member changes while the agent reads it';
  }

  async #begin(status: MemberStatus | undefined, signal: AbortSignal): Promise<Following | undefined> {
    return await beginFollowing(this.#parts, { status, ended: this.#ended }, signal);
  }

  #end(chain: ChainId): void {
    this.#ended = chain;
    this.#parts.onOtherHistory(chain);
  }

  async #copy(
    following: Following,
    { status, hasNews }: { readonly status: MemberStatus | undefined; readonly hasNews: boolean },
    signal: AbortSignal,
  ): Promise<'copied' | 'lost' | 'other history'> {
    const { cursor, appender } = following;
    for (let isAtEnd = !hasNews && isLevel(following, status); !isAtEnd;) {
      const step = await cursor.read(signal);
      if (step === 'lost') return 'lost';
      if (!(await appender.add(cursor.entries.take()))) return 'other history';
      isAtEnd = step === 'end';
      limitGarbage();
    }
    // The applied index tells which entries are committed. The commit index is not safe: etcd
    // reports it before it has written the entries, and with the term of the applied ones.
    if (status !== undefined)
      cursor.entries.applied({ index: status.raftAppliedIndex, term: status.raftTerm });
    const fits = await appender.add(cursor.entries.take());
    return fits && !this.#staysBehind(following, status) ? 'copied' : 'other history';
  }

  /** Whether the member's log ends before the pieces, although it leads or could catch up. */
  #staysBehind({ cursor, appender }: Following, status: MemberStatus | undefined): boolean {
    const lastIndex = cursor.entries.last?.index ?? Infinity;
    if (appender.isCompared || status?.leaderId === undefined || lastIndex >= (appender.end?.index ?? 0)) {
      this.#behindSinceMs = undefined;
      return false;
    }
    return status.raftAppliedIndex <= lastIndex && this.#hadTimeToCatchUp(status);
  }

  #hadTimeToCatchUp(status: MemberStatus): boolean {
    const nowMs = this.#parts.clock.now();
    return status.leaderId === status.memberId || nowMs - (this.#behindSinceMs ??= nowMs) >= CATCH_UP_MS;
  }

  async #finish(
    { identity, appender }: Following,
    status: MemberStatus | undefined,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const index = appender.unmarkedIndex;
    if (index !== undefined) {
      const atMs = this.#parts.clock.now();
      const earlier = await this.#whenApplied(index, status, signal);
      const later = isOfLog(earlier, identity) ? await this.#parts.status(signal) : undefined;
      await appender.mark(atMs, isOfLog(later, identity) ? revisionAtMost(index, earlier, later) : undefined);
      this.#ended = undefined;
    }
    return problemOf(status, appender);
  }

  /**
   * Returns the status once the member has applied an entry, or after a few attempts. An earlier
   * one gives the mark too high a revision, and `lifeboat changes` would date the next write back.
   */
  async #whenApplied(
    index: number,
    first: MemberStatus | undefined,
    signal: AbortSignal,
  ): Promise<MemberStatus | undefined> {
    let status = first;
    for (let count = 0; count < MAX_APPLY_CHECKS && (status?.raftAppliedIndex ?? index) < index; count += 1)
      status = await this.#parts.status(signal);
    return status;
  }
}

/** Whether the cursor has read exactly what the member has applied. */
function isLevel({ cursor }: Following, status: MemberStatus | undefined): boolean {
  return status !== undefined && status.raftAppliedIndex === cursor.entries.last?.index;
}

/**
 * Returns an upper bound of the revision after an entry. Each entry adds at most 1. It needs two
 * statuses, because etcd reads the revision of a status before its index.
 */
function revisionAtMost(index: number, earlier: MemberStatus | undefined, later: MemberStatus): number {
  return later.revision + Math.max(0, index - (earlier?.raftAppliedIndex ?? 0));
}

function problemOf(
  status: MemberStatus | undefined,
  { end, isCompared }: Following['appender'],
): string | undefined {
  if (status === undefined) return 'the member does not answer';
  if (status.leaderId === undefined) return 'the member has no leader';
  const lastIndex = end?.index ?? 0;
  if (status.raftAppliedIndex > lastIndex)
    return `the member is at entry ${status.raftAppliedIndex}, but its log has no readable entry after ${lastIndex}`;
  return isCompared ? undefined : `the member has not reached entry ${lastIndex}, with which the pieces end`;
}
