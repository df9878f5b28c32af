import { limitGarbage } from '../../base/tasks/limit-garbage.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { positionOf } from '../../etcd/wal/read/member-position.ts';
import type { LogIdentity } from '../../etcd/wal/records/record-data.ts';
import type { ChainId } from '../../formats/log/log-piece.ts';
import { isOfLog, type AskedMember, type Standing } from './ask-member.ts';
import { beginFollowing, type BeginParts, type Following } from './begin-following.ts';

export interface FollowerParts extends BeginParts {
  readonly member: AskedMember;
  /** Whether this host is a stray. It gets no pieces: a later log could seem to continue them. */
  readonly isStray: (signal: AbortSignal) => Promise<boolean>;
  /** Whether no other member has the log. It is then also followed after a removal of its files. */
  readonly isOnlyMember: () => boolean;
  readonly isDisputed: (member: LogIdentity) => boolean;
  readonly onOtherHistory: (ended: ChainId) => void;
}

/** How often to ask an idle leader. Its log does not show that it is cut off. */
const ASK_LEADER_MS = 3000;
/** The log of any other member proves nothing by itself, because entries can reach it late. */
const ASK_OTHERS_MS = 1000;
/** The attempts of a look: the first, one for a swapped directory, and one for a new history. */
const MAX_BEGINNINGS = 3;
const STRAY = 'this host lost its data, and its etcd then founded a new cluster of one member';
export const AFTER_SNAPSHOT = 'the member got a snapshot from its leader, and no entry since';

/** A look that asks the member. */
interface Question {
  readonly startedMs: number;
  readonly standing: Standing;
  readonly hasNews: boolean;
}

interface Answered extends Question {
  readonly status: MemberStatus | undefined;
}

/** Copies the committed entries of the member's log to the pieces, one look at a time. */
export class MemberFollower {
  following: Following | undefined;
  readonly #parts: FollowerParts;
  #ended: ChainId | undefined;
  #asked: (Question & { readonly problem: string | undefined }) | undefined;
  /** The term in which the member was the leader at its last answer. */
  #leadingTerm: number | undefined;
  /** The committed index in the last answer, which is from before the next linearizable read. */
  #committedIndex = 0;
  /** Whether the member was too busy for a checkpoint at the last mark. */
  #isBusy = false;

  constructor(parts: FollowerParts) {
    this.#parts = parts;
  }

  /** Whether the last look proved that the pieces had all that the cluster had committed. */
  get isCurrent(): boolean {
    return this.#asked?.standing === 'current' && this.#asked.problem === undefined;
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
      if (asks) await this.#ask({ startedMs, hasNews }, signal);
      return await this.#noteResult(startedMs, asks);
    } catch (error) {
      this.forget();
      throw error;
    }
  }

  get isContinued(): boolean {
    return this.#asked !== undefined && this.following?.appender.isCompared === true;
  }

  /** Drops the last answer of the member, because its files can be replaced meanwhile. */
  pause(): void {
    this.following?.cursor.release();
    [this.#asked, this.#committedIndex] = [undefined, 0];
  }

  /** Drops the position in the log, so that the next look finds it again from the files. */
  forget(): void {
    this.following?.cursor.release();
    [this.following, this.#asked, this.#leadingTerm] = [undefined, undefined, undefined];
    this.#committedIndex = 0;
  }

  /** Copies the new entries, and records the problem of the member, if any. */
  async #ask(look: Omit<Question, 'standing'>, signal: AbortSignal): Promise<void> {
    const { member } = this.#parts;
    const question = { ...look, standing: await member.standing(this.isCurrent, signal) };
    // The database is read before the log, so that the block of its checkpoint is not written yet.
    if (this.#isBusy && look.hasNews)
      this.following?.appender.record.addCheckpoint(await member.storedCheckpoint(0, signal));
    const late = question.standing === 'behind' ? 'the member has not caught up with its leader' : undefined;
    this.#asked = { ...question, problem: (await this.#follow(question, signal)) ?? late };
  }

  async #noteResult(startedMs: number, wasAsked: boolean): Promise<string | undefined> {
    const { problem, standing = 'behind' } = this.#asked ?? {};
    const appender = this.following?.appender;
    if (appender === undefined) return problem;
    if (problem !== undefined) appender.noteUnwell();
    else if (wasAsked) await appender.noteUnchanged(startedMs, standing);
    else if (this.#leadingTerm !== undefined) await appender.noteUnchanged(startedMs, 'leading');
    return problem;
  }

  #mustAsk(nowMs: number): boolean {
    if (this.#asked === undefined) return true;
    const { startedMs, problem } = this.#asked;
    if (problem === undefined && this.following?.cursor.entries.isWaiting === true) return true;
    const leads = problem === undefined && this.#leadingTerm !== undefined;
    return nowMs < startedMs || nowMs - startedMs >= (leads ? ASK_LEADER_MS : ASK_OTHERS_MS);
  }

  #noteLeader(status: MemberStatus | undefined): void {
    const term = status?.leaderId === status?.memberId ? status?.raftTerm : undefined;
    if (this.#leadingTerm !== undefined && term !== this.#leadingTerm) this.following?.appender.noteUnwell();
    this.#leadingTerm = term;
  }

  async #follow(question: Question, signal: AbortSignal): Promise<string | undefined> {
    for (let count = 0; count < MAX_BEGINNINGS; count += 1) {
      // The status is read before the log, so that the log has all that is reported as applied.
      const answer = await this.#parts.member.status(signal);
      this.#noteLeader(answer);
      const isNew = this.following === undefined;
      if (isNew && (await this.#parts.isStray(signal))) return STRAY;
      const following = (this.following ??= await this.#begin(answer, signal));
      if (following === undefined) return 'the log of the member has no committed request yet';
      const status = isOfLog(answer, following.identity) ? answer : undefined;
      following.appender.record.isDisputed = this.#parts.isDisputed(following.identity);

      const outcome = await this.#copy(following, { ...question, status }, signal);
      if (outcome === 'copied') return await this.#finish(following, { ...question, status }, signal);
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
    { status, hasNews, standing }: Answered,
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
    const committed = committedEntryOf(cursor, status);
    if (committed !== undefined) cursor.entries.applied(committed);
    const fits = await appender.add(cursor.entries.take());
    return fits && !(standing === 'current' && endsTooEarly(following, status)) ? 'copied' : 'other history';
  }

  async #finish(
    { cursor, appender }: Following,
    { status: answer, startedMs, standing }: Answered,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    // A cluster that was founded again answers with the old IDs.
    const status = cursor.removal === 'replaced' ? undefined : answer;
    // An open file would keep the operator from unmounting the disk of a stopped etcd.
    if (status !== undefined && this.#parts.isOnlyMember()) await cursor.hold();
    else cursor.release();
    const position = this.#notePosition(status, standing, cursor.entries.snapshotIndex);
    const index = appender.unmarkedIndex;
    if (index !== undefined) {
      const atMs = this.#parts.clock.now();
      const revisionAtMost = status && (await this.#measure(appender, { index, status }, signal));
      // A member can apply entries before it has written them to its log.
      const hasAll = status !== undefined && position <= index;
      await appender.mark({ startedMs, standing: hasAll ? standing : 'behind', atMs, revisionAtMost });
      this.#ended = undefined;
    }
    return problemOf(status, position, { cursor, appender });
  }

  /** Returns the entry that the pieces must reach. */
  #notePosition(status: MemberStatus | undefined, standing: Standing, snapshotIndex: number): number {
    const committedBefore = standing === 'current' ? this.#committedIndex : 0;
    this.#committedIndex = status?.raftIndex ?? 0;
    return Math.max(committedBefore, status === undefined ? 0 : positionOf(status, snapshotIndex));
  }

  /** Records checkpoints for the entries up to `index`, and returns a bound of their revision. */
  async #measure(
    { record, end }: Following['appender'],
    { index, status }: { readonly index: number; readonly status: MemberStatus },
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const { member } = this.#parts;
    const { atMost, checkpoint } = await member.revisionAfter(index, status, signal);
    record.addCheckpoint(checkpoint);
    this.#isBusy = checkpoint === undefined;
    // Only the database has the auth revision: the call for it would add an entry to the log.
    const { authIndex } = record;
    if (authIndex !== undefined)
      record.addCheckpoint(
        await member.storedCheckpoint(authIndex > (end?.index ?? 0) ? authIndex : 0, signal),
      );
    return atMost;
  }
}

function committedEntryOf(
  { removal, entries }: Following['cursor'],
  status: MemberStatus | undefined,
): { readonly index: number; readonly term: number } | undefined {
  // The only member commits each entry that it writes, and it cannot be asked after its loss.
  if (removal !== undefined) return entries.last;
  // The applied index tells which entries are committed. The commit index is not safe: etcd
  // reports it before it has written the entries, and with the term of the applied ones.
  return status && { index: positionOf(status, entries.snapshotIndex), term: status.raftTerm };
}

/** Whether the log of a member that has all committed entries ends before the pieces do. */
function endsTooEarly({ cursor, appender }: Following, status: MemberStatus | undefined): boolean {
  if (appender.isCompared || status?.leaderId === undefined) return false;
  const lastIndex = cursor.entries.last?.index ?? Infinity;
  return (
    lastIndex < (appender.end?.index ?? 0) && positionOf(status, cursor.entries.snapshotIndex) <= lastIndex
  );
}

/**
 * Whether the cursor has read exactly what the member has. A snapshot raises only the committed
 * index.
 */
function isLevel({ cursor }: Following, status: MemberStatus | undefined): boolean {
  const { last, snapshotIndex } = cursor.entries;
  if (status === undefined || status.raftIndex !== last?.index) return false;
  return positionOf(status, snapshotIndex) === last.index;
}

function problemOf(
  status: MemberStatus | undefined,
  position: number,
  { cursor, appender: { end, isCompared } }: Pick<Following, 'cursor' | 'appender'>,
): string | undefined {
  if (status === undefined) return 'the member does not answer';
  if (status.leaderId === undefined) return 'the member has no leader';
  const lastIndex = end?.index ?? 0;
  if (position > lastIndex && status.raftIndex === cursor.entries.snapshotIndex) return AFTER_SNAPSHOT;
  if (position > lastIndex)
    return `the member is at entry ${position}, but its log has no readable entry after ${lastIndex}`;
  return isCompared
    ? undefined
    : `the member has not reached entry ${lastIndex}, with which the saved log ends`;
}
