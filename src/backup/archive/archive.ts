import { asAgentError } from '../../base/agent-error.ts';
import type { Clock } from '../../base/clock.ts';
import type { PassPoint } from '../../base/crash-point.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/one-at-a-time.ts';
import { repeat } from '../../base/repeat.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { readLinearizably } from '../../etcd/client/cluster-reads.ts';
import { isNotAllowed } from '../../etcd/client/grpc-failure.ts';
import type { MemberStatus } from '../../etcd/client/maintenance.ts';
import type { ChainId } from '../../formats/log-piece.ts';
import type { LogBlock } from '../pieces/log-block.ts';
import type { ArchiveState, LogArchive } from './log-archive.ts';
import { MemberFollower } from './member-follower.ts';
import { PieceKeeper, type KeeperOptions } from './piece-keeper.ts';
import { PieceWriter } from './piece-writer.ts';
import type { StoredPieces } from './stored-pieces.ts';

export interface ArchiveOptions extends KeeperOptions {
  readonly walDir: string;
  readonly etcd: Pick<EtcdClient, 'status' | 'range'>;
  readonly isStray: (signal: AbortSignal) => Promise<boolean>;
  readonly pass: PassPoint;
  readonly clock: Clock;
  readonly log: Log;
}

const LOOK_EVERY_MS = 500;
/** The waits after failed looks. Each retry reads a whole segment and a whole piece again. */
const RETRY = { firstMs: 1000, longestMs: 8000 };
const STATUS_TIMEOUT_MS = 2000;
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
  readonly #looks = new OneAtATime();
  readonly #listeners = new Set<Listener>();
  readonly #closing = new AbortController();
  #whyPaused: () => string | undefined = () => 'the agent is starting';
  #failures: { readonly count: number; readonly last?: unknown } = { count: 0 };
  #running: Promise<void> | undefined;

  constructor(pieces: StoredPieces, options: ArchiveOptions) {
    const { walDir, clock, log, bases, isStray, maxSizeBytes } = options;
    const writer = new PieceWriter(pieces, options.pass, this.#closing.signal);
    this.source = pieces;
    this.#options = options;
    this.#writer = writer;
    this.keeper = new PieceKeeper(pieces, writer, options);
    this.#follower = new MemberFollower({
      pieces,
      writer,
      walDir,
      clock,
      bases,
      isStray,
      pieceBytes: Math.min(MAX_PIECE_BYTES, maxSizeBytes / 16),
      etcdVersion: () => this.state.etcdVersion,
      status: (signal) => this.#status(signal),
      isBehind: (signal) => this.#isBehind(signal),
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
  start(whyPaused: () => string | undefined): void {
    this.#whyPaused = whyPaused;
    const step = async (): Promise<void> => {
      await this.#look(false);
      // Two failed looks in a row are not reported: a start or an election of etcd can cause them.
      if (this.#failures.count > 2) throw this.#failures.last;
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

  /** Ends the looks, and closes the open piece. If that fails, the next start closes it. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
    await this.#looks.run(() => this.#writer.close()).catch(() => undefined);
  }

  /** Runs one look, records its result in `state`, and removes old pieces. Never rejects. */
  async #look(isThorough: boolean): Promise<void> {
    const { signal } = this.#closing;
    await this.#looks.run(async () => {
      const startedMs = this.#options.clock.now();
      let problem: string | undefined;
      try {
        signal.throwIfAborted();
        problem = this.#whyPaused() ?? (await this.#follower.look(isThorough, signal));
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
    };
    if (appender !== undefined) this.keeper.newest = appender.end?.pieceName;
    this.state = {
      ...this.state,
      ...position,
      problem,
      ...(problem === undefined ? { lookedAtMs: startedMs } : {}),
    };
  }

  #onAppended(chain: ChainId, block: LogBlock, isAfterGap: boolean): void {
    const { log } = this.#options;
    const { firstIndex, lastIndex, lastTerm } = block;
    if (isAfterGap) log.info({ ...chain, firstIndex }, 'the pieces of the log begin at a new entry');
    this.keeper.newest = this.source.open?.summary.name;
    if (isAfterGap) this.keeper.makeDue();
    this.state = { ...this.state, chain, lastIndex, lastTerm };
    for (const listener of this.#listeners) listener(chain, block);
  }

  /**
   * Whether the member lacks a leader, or does not answer a linearizable read in time. False for a
   * learner and after a refused login: they cannot tell, and their log must still be followed.
   */
  async #isBehind(signal: AbortSignal): Promise<boolean> {
    const status = await this.#status(signal);
    if (status?.leaderId === undefined) return true;
    if (status.isLearner) return false;
    try {
      await readLinearizably(this.#options.etcd, AbortSignal.timeout(STATUS_TIMEOUT_MS));
      return false;
    } catch (error) {
      return !isNotAllowed(error);
    }
  }

  async #status(signal: AbortSignal): Promise<MemberStatus | undefined> {
    const timeout = AbortSignal.timeout(STATUS_TIMEOUT_MS);
    const status = await this.#options.etcd.status(timeout).catch(() => undefined);
    signal.throwIfAborted();
    if (status !== undefined) this.state = { ...this.state, etcdVersion: status.version };
    return status;
  }
}
