import { asAgentError } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { PassPoint } from '../../base/tasks/crash-point.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import { repeat } from '../../base/tasks/repeat.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { LogIdentity } from '../../etcd/wal/records/record-data.ts';
import { isMissingWal } from '../../etcd/wal/records/wal-errors.ts';
import type { ChainId } from '../../formats/log/log-piece.ts';
import { linkIn, type LogBlock } from '../pieces/log-block.ts';
import { AskedMember, type AskVoter, type MemberAccess } from './ask-member.ts';
import { ClockSteps } from './clock-steps.ts';
import type { ArchiveState, LogArchive } from './log-archive.ts';
import { AFTER_SNAPSHOT, MemberFollower, type FollowerParts } from './member-follower.ts';
import { PieceKeeper, type KeeperOptions } from './piece-keeper.ts';
import { chainName } from './piece-names.ts';
import { PieceWriter } from './piece-writer.ts';
import type { StoredPieces } from './stored-pieces.ts';

export interface ArchiveOptions extends KeeperOptions, MemberAccess {
  readonly walDir: string;
  readonly isStray: (signal: AbortSignal) => Promise<boolean>;
  readonly snapshots?: FollowerParts['snapshots'];
  readonly isOnlyMember?: () => boolean;
  readonly isDisputed?: (member: LogIdentity) => boolean;
  readonly pass: PassPoint;
  readonly clock: Clock;
  readonly log: Log;
}

const LOOK_EVERY_MS = 500;
/** The waits after failed looks. Each retry reads a whole segment and a whole piece again. */
const RETRY = { firstMs: 1000, longestMs: 8000 };
/** The first look after a restore or an undo comes soon, because only marks give times. */
const PAUSED_MS = 50;
const MAX_PIECE_BYTES = 8 << 20;

type Listener = Parameters<LogArchive['onAppended']>[0];

/** Runs the looks at the member's log, and the retention of its pieces. */
export class Archive implements LogArchive {
  readonly source: StoredPieces;
  readonly keeper: PieceKeeper;
  state: ArchiveState = {};
  readonly #options: ArchiveOptions;
  readonly #writer: PieceWriter;
  readonly #follower: MemberFollower;
  readonly #member: AskedMember;
  readonly #steps: ClockSteps;
  readonly #looks = new OneAtATime();
  readonly #listeners = new Set<Listener>();
  readonly #closing = new AbortController();
  #whyPaused: () => string | undefined = () => 'the agent is starting';
  #failures: { readonly count: number; readonly last?: unknown } = { count: 0 };
  #renewed = { name: '', index: 0 };
  #running: Promise<void> | undefined;

  constructor(pieces: StoredPieces, options: ArchiveOptions) {
    const { walDir, clock, log, bases, lineage, isStray, maxSizeBytes } = options;
    const writer = new PieceWriter(pieces, options.pass, this.#closing.signal);
    this.source = pieces;
    this.#options = options;
    this.#writer = writer;
    this.keeper = new PieceKeeper(pieces, writer, options);
    this.#member = new AskedMember(options);
    this.#steps = new ClockSteps(clock);
    this.#follower = new MemberFollower({
      pieces,
      writer,
      walDir,
      clock,
      bases,
      snapshots: options.snapshots ?? (() => Promise.resolve([])),
      isStray,
      isOnlyMember: () => options.isOnlyMember?.() ?? false,
      isDisputed: (member) => options.isDisputed?.(member) ?? false,
      pieceBytes: Math.min(MAX_PIECE_BYTES, maxSizeBytes / 16),
      etcdVersion: () => this.#member.version,
      lineage,
      member: this.#member,
      steps: this.#steps,
      requireSpace: (sizeBytes) => this.keeper.requireSpace(sizeBytes),
      onAppended: (chain, block, isAfterGap) => {
        this.#onAppended(chain, block, isAfterGap);
      },
      onOtherHistory: (ended) => {
        log.warn(ended, 'the log of the member has another history than its pieces; beginning a new chain');
      },
    });
  }

  /** @param whyPaused - Names the work during which the agent must leave the files of etcd alone. */
  start(whyPaused: () => string | undefined, askVoter?: AskVoter): void {
    this.#member.askVoter = askVoter;
    this.#whyPaused = whyPaused;
    const step = async (signal: AbortSignal): Promise<number | 'skipped'> => {
      await this.#look(false);
      // Two failed looks in a row are not reported: a start or an election of etcd can cause them.
      const { count, last } = this.#failures;
      if (count <= 2) return whyPaused() === undefined ? LOOK_EVERY_MS : PAUSED_MS;
      // A new host has no log yet. Only an etcd that runs without one points to a wrong `walDir`.
      if (isMissingWal(last) && (await this.#member.status(signal)) === undefined) return 'skipped';
      throw last;
    };
    const job = { what: 'follow the log of the member', everyMs: LOOK_EVERY_MS, retry: RETRY, step };
    this.#running = repeat(job, this.#options, this.#closing.signal).ended;
  }

  async lookNow(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await new Promise<void>((resolve, reject) => {
      const abort = (): void => {
        reject(asAgentError(signal.reason, 'CANCELLED'));
      };
      signal.addEventListener('abort', abort, { once: true });
      this.#look(true)
        .finally(() => {
          signal.removeEventListener('abort', abort);
        })
        .then(resolve, reject);
    });
  }

  onAppended(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  blocksAfter(chain: ChainId, index: number, signal: AbortSignal): AsyncIterable<LogBlock> {
    return this.source.blocksAfter(chain, index, signal);
  }

  doubt(index: number): void {
    if (index <= (this.state.lastIndex ?? 0)) this.#follower.following?.appender.record.doubt(index);
  }

  noteRenewed(chain: ChainId, index: number): void {
    this.#renewed = { name: chainName(chain), index };
  }

  async linkAt(index: number, signal: AbortSignal): Promise<string | undefined> {
    const { chain } = this.state;
    if (chain === undefined) return undefined;
    for await (const block of this.blocksAfter(chain, index - 1, signal))
      return block.firstIndex <= index + 1 ? linkIn(block, index) : undefined;
    return undefined;
  }

  /** Lets the next entry begin a new piece. A reader cannot get past damage within one. */
  async closePiece(): Promise<void> {
    await this.#looks.run(() => this.#writer.close());
  }

  async rename(origin: string): Promise<void> {
    await this.#looks.run(async () => {
      const { chain } = this.state;
      if (chain === undefined) return;
      await this.#writer.close();
      this.#follower.forget();
      await this.#writer.label(chain, origin);
      this.state = { ...this.state, chain: { ...chain, origin } };
    });
    await this.#look(true);
  }

  /** Ends the looks, and closes the open piece. If that fails, the next start closes it. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
    await this.#looks.run(() => this.#writer.close()).catch(() => undefined);
    this.#follower.pause();
  }

  /** Runs one look, records its result in `state`, and removes old pieces. Never rejects. */
  async #look(isThorough: boolean): Promise<void> {
    const { signal } = this.#closing;
    await this.#looks.run(async () => {
      const startedMs = this.#options.clock.now();
      let problem: string | undefined;
      try {
        signal.throwIfAborted();
        this.#steps.check();
        problem = this.#whyPaused();
        if (problem === undefined) problem = await this.#follower.look(isThorough, signal);
        else this.#follower.pause();
        this.#failures = { count: 0 };
      } catch (error) {
        if (signal.aborted) return;
        this.#failures = { count: this.#failures.count + 1, last: error };
        problem = asAgentError(error).message;
      }
      this.#note(problem, startedMs);
      await this.keeper.tidyIfDue();
      // If somebody removed the newest piece, begin again: etcd can still have its entries.
      if (this.keeper.takeMissingNewest()) this.#follower.forget();
    });
  }

  #note(problem: string | undefined, startedMs: number): void {
    const { appender } = this.#follower.following ?? {};
    const position = appender && {
      chain: appender.chain,
      lastIndex: appender.end?.index,
      lastTerm: appender.end?.term,
      doubtedIndex: appender.record.doubtedIndex,
      trail: appender.record.trail,
      renewedIndex: this.#renewed.name === chainName(appender.chain) ? this.#renewed.index : 0,
    };
    if (appender !== undefined) this.keeper.newest = appender.end?.pieceName;
    this.state = {
      ...this.state,
      ...position,
      problem,
      awaitsEntry: problem === AFTER_SNAPSHOT,
      etcdVersion: this.#member.version,
      isContinued: this.#follower.isContinued,
      isCurrent: this.#follower.isCurrent,
      cut: this.keeper.cut.current,
      repeated: this.#steps.repeated,
      ...(problem === undefined ? { lookedAtMs: startedMs } : {}),
    };
  }

  #onAppended(chain: ChainId, block: LogBlock, isAfterGap: boolean): void {
    const { log } = this.#options;
    const { firstIndex, lastIndex, lastTerm } = block;
    if (isAfterGap) log.info({ ...chain, firstIndex }, 'the pieces of the log begin at a new entry');
    this.keeper.newest = this.source.open?.summary.name;
    if (isAfterGap) this.keeper.makeDue();
    const isCurrent = !isAfterGap && this.state.isCurrent;
    this.state = { ...this.state, chain, lastIndex, lastTerm, isCurrent, etcdVersion: this.#member.version };
    for (const listener of this.#listeners) listener(chain, block);
  }
}
