import type { Log } from '../../../base/log/log.ts';
import type { PassPoint } from '../../../base/tasks/crash-point.ts';
import type { RepeatedJob } from '../../../base/tasks/repeat.ts';
import { compareHistories, type CommittedEnd, type EndComparison } from '../../../formats/cluster/history.ts';
import type { StoredLogExchange } from '../../../formats/offsite/log-upload.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import type { Hole } from '../../archive/find-hole.ts';
import type { LogArchive } from '../../archive/log-archive.ts';
import type { InSession } from '../../stores/thread/kept-session.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import { ChainUpload } from './chain-upload.ts';
import { collectBlocks } from './collect-blocks.ts';
import { findMemberWithheld, findStoreWithheld, type UploadingMember } from './find-withheld.ts';
import type { LogUploads, LogUploadState } from './log-upload-state.ts';
import { PieceStore } from './piece-store.ts';
import { endOf, patienceMs } from './stored-facts.ts';

/** How often the uploader checks for new entries. In an idle cluster, a check reads no file. */
const STEP_MS = 1000;
const VERDICT_MS = 10_000;
/** How long an upload waits for the member, so that one that hangs does not delay it. */
const MEMBER_TIMEOUT_MS = 500;
const PEER_TIMEOUT_MS = 2000;
const RETRY = { firstMs: 1000, longestMs: 10_000 };

export interface UploaderContext extends OffsiteContext, UploadingMember {
  readonly archive: LogArchive;
  readonly call: CallAgent;
  readonly everyMs: number;
  /** The position of this host among the sorted names of all hosts. See `patienceMs`. */
  readonly place: number;
  /** Compares the member's log with the last stored entry, and records a fork. */
  readonly compare: (stored: CommittedEnd, signal: AbortSignal) => Promise<EndComparison>;
  readonly pass: PassPoint;
  readonly log: Log;
}

/**
 * Uploads the new entries of the log if this host has the leader, if it uploaded the last piece, or if no other host does.
 * After each piece, it tells the peers how far the store is.
 */
export class LogUploader implements LogUploads {
  readonly #context: UploaderContext;
  readonly #store: PieceStore;
  #current: ChainUpload | undefined;
  /** The chain before a restore or an undo, until the store has its last writes. */
  #former: ChainUpload | undefined;
  #beganAtMs = 0;
  #uploadedAtMs = -Infinity;
  #problem: LogUploadState['problem'];

  constructor(context: UploaderContext) {
    this.#context = context;
    this.#store = new PieceStore(context, context.everyMs);
  }

  /** The upload of the member's present chain. A new one begins when that chain changes. */
  get current(): ChainUpload | undefined {
    const { chain, lastIndex = 0, lookedAtMs } = this.#context.archive.state;
    if (chain === undefined) return undefined;
    if (this.#current?.isContinuedBy(chain, lastIndex) !== true) {
      // A former chain without an origin would read the blocks of the new one.
      this.#former =
        this.#current && compareHistories(this.#current.chain, chain) === 'other' ? this.#current : undefined;
      this.#current = new ChainUpload(chain, this.#context.archive);
      this.#beganAtMs = this.#context.clock.now();
    }
    const upload = this.#current;
    upload.lastIndex = lastIndex;
    if (lastIndex > 0 && lastIndex <= upload.safeIndex)
      upload.completeAtMs = lookedAtMs ?? upload.completeAtMs;
    return upload;
  }

  get state(): LogUploadState {
    const upload = this.current;
    const withheld = findStoreWithheld(this.#context) ?? upload?.verdict?.withheld;
    if (withheld !== undefined || upload === undefined) return { withheld };
    const { hasFailedBase } = upload;
    return { ...describe(upload), beganAtMs: this.#beganAtMs, problem: this.#problem, hasFailedBase };
  }

  get inSession(): InSession {
    return this.#store.inSession;
  }

  get uploaded(): LogUploads['uploaded'] {
    const { current, state } = this;
    return current !== undefined && state.hasBase === true
      ? { chain: current.chain, lastIndex: endOf(current.facts) }
      : undefined;
  }

  async refill({ afterIndex, beforeIndex }: Hole, signal: AbortSignal): Promise<boolean> {
    const { archive, recipients } = this.#context;
    const upload = this.current;
    if (upload === undefined || (await this.#isWithheld(upload, signal))) return false;
    for (let index = afterIndex; index < beforeIndex - 1;) {
      const source = archive.blocksAfter(upload.chain, index, signal);
      const { blocks } = await collectBlocks(source, { beforeIndex, isEncrypted: recipients.length > 0 });
      if ((blocks[0]?.firstIndex ?? Infinity) > index + 1) return false;
      index = endOf(await this.#store.put(upload, blocks, signal));
    }
    return true;
  }

  async lookNow(signal: AbortSignal): Promise<void> {
    await this.#context.archive.lookNow(signal);
    await this.current?.findLack(signal);
  }

  async exchange(message: StoredLogExchange, signal: AbortSignal): Promise<StoredLogExchange> {
    await this.#learn(message, signal);
    return this.#messageOf(this.current);
  }

  /** Exchanges with each peer what is known about a chain. Leaves out peers that do not answer. */
  tellPeers(upload: ChainUpload, signal: AbortSignal): void {
    const { identity, call } = this.#context;
    const message = this.#messageOf(upload);
    for (const { name } of identity.peers) {
      call(name, 'offsite.log', message, { timeoutMs: PEER_TIMEOUT_MS, signal })
        .then((answer) => this.#learn(answer, signal))
        .catch(() => undefined);
    }
  }

  readonly job: RepeatedJob = {
    what: 'store the log off-site',
    everyMs: STEP_MS,
    retry: RETRY,
    step: async (signal) => {
      const waitMs = await this.#step(signal);
      return this.#problem === undefined ? waitMs : 'skipped';
    },
    onFailure: ({ code, message }) => {
      const { sinceMs = this.#context.clock.now() } = this.#problem ?? {};
      this.#problem = { message: `${code}: ${message}`, sinceMs };
    },
  };

  async close(): Promise<void> {
    await this.#store.close();
  }

  /** Uploads what is due of the former and the current chain. Returns how long to wait. */
  async #step(signal: AbortSignal): Promise<number> {
    const upload = this.current;
    if (upload === undefined || findStoreWithheld(this.#context) !== undefined) return STEP_MS;
    const former = this.#former;
    const formerMs = former === undefined ? undefined : await this.#advance(former, signal);
    if (formerMs === undefined && this.#former === former) this.#former = undefined;
    const waitMs = await this.#advance(upload, signal);
    if ((waitMs ?? formerMs) === undefined) this.#problem = undefined;
    return Math.min(STEP_MS, waitMs ?? STEP_MS, formerMs ?? STEP_MS);
  }

  /** Uploads a piece if it is this host's turn. Returns the wait, or `undefined` without work. */
  async #advance(upload: ChainUpload, signal: AbortSignal): Promise<number | undefined> {
    const { clock, everyMs, place, identity } = this.#context;
    if (await this.#isWithheld(upload, signal)) return undefined;
    if ((await upload.findLack(signal)) === undefined) return undefined;
    const nowMs = clock.now();
    // Both durations are absolute values, because the clock can have been set back.
    const waitedMs = Math.abs(nowMs - (upload.waitingSinceMs ??= nowMs));
    const earlyMs = everyMs - Math.abs(nowMs - this.#uploadedAtMs);
    if (earlyMs > 0) return earlyMs;
    const isUploader = upload.facts.by === identity.self;
    if (isUploader && upload.hasLooked.forPieces) return await this.#upload(upload, signal);
    const isFirst = isUploader || (await this.#hasLeader());
    if (!isFirst && waitedMs < patienceMs(everyMs, place)) return STEP_MS;
    return await this.#takeOver(upload, isFirst, signal);
  }

  /** Takes over the uploads. Lists the store first, as the uploader may only be unreachable. */
  async #takeOver(upload: ChainUpload, isFirst: boolean, signal: AbortSignal): Promise<number> {
    if (upload === this.current && !(await this.#continuesStore(upload, signal))) return STEP_MS;
    const hasMore = upload.learn(await this.#store.look(upload, signal));
    upload.hasLooked.forPieces = true;
    if (!hasMore) return await this.#upload(upload, signal);
    this.tellPeers(upload, signal);
    return isFirst ? await this.#upload(upload, signal) : STEP_MS;
  }

  /**
   * Whether the member's log has the last stored entry. A virtual machine that is put back also gets
   * its old pieces back, so only the store shows the writes that it has lost.
   */
  async #continuesStore(upload: ChainUpload, signal: AbortSignal): Promise<boolean> {
    const { clock, compare } = this.#context;
    const last = upload.hasLooked.forFork ? undefined : await this.#store.endOf(upload, signal);
    const found = last === undefined ? 'has' : await compare(last, signal);
    // The question is asked again when the next upload would be due.
    if (found === 'unknown') this.#uploadedAtMs = clock.now();
    upload.hasLooked.forFork = found === 'has';
    return found === 'has';
  }

  async #upload(upload: ChainUpload, signal: AbortSignal): Promise<number> {
    const { archive, clock, everyMs } = this.#context;
    const startedAtMs = clock.now();
    await archive.lookNow(AbortSignal.timeout(MEMBER_TIMEOUT_MS)).catch(() => undefined);
    const lack = await upload.findLack(signal);
    // If more entries wait, the next piece follows at once.
    if (lack !== undefined && (await this.#put(upload, lack, signal))) return 0;
    this.#uploadedAtMs = startedAtMs;
    return Math.max(0, startedAtMs + everyMs - clock.now());
  }

  /** Uploads one piece with entries that the store lacks. Returns whether more entries wait. */
  async #put(upload: ChainUpload, lack: Hole, signal: AbortSignal): Promise<boolean> {
    const { archive, recipients, identity, pass, log } = this.#context;
    const { afterIndex, beforeIndex } = lack;
    const source = archive.blocksAfter(upload.chain, afterIndex, signal);
    const { blocks, hasMore } = await collectBlocks(source, {
      beforeIndex,
      isEncrypted: recipients.length > 0,
    });
    if (blocks.length === 0) {
      upload.giveUp(lack);
      return false;
    }
    const former = upload.facts.by;
    pass('log-upload/before put');
    upload.learn(await this.#store.put(upload, blocks, signal));
    pass('log-upload/after put');
    this.#problem = undefined;
    this.tellPeers(upload, signal);
    if (beforeIndex !== Infinity) {
      // This host fills the rest of the gap without waiting for its turn again.
      upload.waitingSinceMs = 0;
      return true;
    }
    if (former !== identity.self) {
      log.info({ afterIndex, former }, 'this host now stores the log off-site');
      pass('log-upload/after take over');
    }
    return hasMore;
  }

  async #isWithheld(upload: ChainUpload, signal: AbortSignal): Promise<boolean> {
    const { archive, clock, recipients } = this.#context;
    const { verdict } = upload;
    const isBusy = upload.lastIndex > upload.safeIndex;
    const isDue = verdict === undefined || (isBusy && Math.abs(clock.now() - verdict.atMs) > VERDICT_MS);
    // Only the current chain is checked again, as the member tells nothing about a former one.
    if (isDue && upload === this.#current) {
      const known = { etcdVersion: archive.state.etcdVersion, withheld: verdict?.withheld };
      if (known.etcdVersion === undefined && recipients.length === 0) return true;
      const withheld = await findMemberWithheld(this.#context, known, signal);
      upload.verdict = { withheld, atMs: clock.now() };
      if (verdict === undefined) this.tellPeers(upload, signal);
    }
    return upload.verdict === undefined || upload.verdict.withheld !== undefined;
  }

  async #hasLeader(): Promise<boolean> {
    const status = await this.#context.etcd
      .status(AbortSignal.timeout(MEMBER_TIMEOUT_MS))
      .catch(() => undefined);
    return status !== undefined && status.leaderId === status.memberId;
  }

  #messageOf(upload: ChainUpload | undefined): StoredLogExchange {
    if (upload === undefined || upload.verdict?.withheld !== undefined) return {};
    return { stored: { ...upload.facts, ...upload.chain, location: this.#context.location } };
  }

  async #learn({ stored }: StoredLogExchange, signal: AbortSignal): Promise<void> {
    const { location, archive } = this.#context;
    if (stored?.location !== location) return;
    const upload = [this.current, this.#former].find(
      (each) => each && compareHistories(each.chain, stored) !== 'other',
    );
    if (upload === undefined) return;
    const isAhead = (): boolean => endOf(stored) > (this.current === upload ? upload.lastIndex : Infinity);
    // If one origin is unknown, facts beyond this host's log can be of another history: skip them.
    if (stored.origin !== upload.chain.origin && isAhead()) {
      await archive.lookNow(signal);
      if (isAhead()) return;
    }
    if (upload.learn(stored)) this.#problem = undefined;
  }
}

function describe(upload: ChainUpload): LogUploadState {
  const { chain, facts, safeIndex, completeAtMs = facts.lastMs, hasLooked } = upload;
  const { by, lastMs, baseIndex = -Infinity } = facts;
  const range = facts.ranges.at(-1);
  const hasBase = baseIndex >= (range?.firstIndex ?? 0) - 1;
  return {
    uploader: by,
    safeIndex,
    stored: range && { ...chain, firstIndex: range.firstIndex, lastIndex: safeIndex, lastMs },
    completeAtMs: completeAtMs && Math.max(completeAtMs, lastMs ?? 0),
    hasBase: hasBase || hasLooked.forBase ? hasBase : undefined,
  };
}
