import { randomBytes } from 'node:crypto';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { CommittedEnd } from '../../../formats/cluster/history.ts';
import type { StoredFacts } from '../../../formats/offsite/log-upload.ts';
import { endOfPiece } from '../../archive/compare-end.ts';
import { chainName } from '../../archive/piece-names.ts';
import { stretchesOf } from '../../pieces/coverage.ts';
import { linkIn, type LogBlock } from '../../pieces/log-block.ts';
import { encodeHeader, extendedBy, type PieceExtent } from '../../pieces/piece-file.ts';
import type { AgeHeader } from '../../sealing/age-header.ts';
import { makeSharedHeader } from '../../sealing/shared-header.ts';
import { KeptSession, type InSession } from '../../stores/thread/kept-session.ts';
import { claimStore } from '../owner/claim-store.ts';
import { lookBeforeWriting, recordClaim } from '../owner/look-at-store.ts';
import { readTrustInStore } from '../signatures/copy-trust.ts';
import { canBeOf, type OffsiteContext } from '../store/offsite-context.ts';
import { listPieces, type PieceList, type StoredPiece } from '../stored-log/list-pieces.ts';
import { pieceNameOf } from '../stored-log/piece-names.ts';
import { sealPiece } from '../stored-log/sealed-piece.ts';
import type { ChainUpload } from './chain-upload.ts';

const MINUTE_MS = 60_000;
/** How long pieces share a header of age. This host can decrypt them until it makes a new one. */
const HEADER_MS = 60 * MINUTE_MS;
/** How far back to list pieces, until one is found. Only an idle cluster needs the whole list. */
const LOOK_BACK_MS = [MINUTE_MS, 60 * MINUTE_MS, Infinity];

/** The requests of the uploader. They have a thread of their own, so they never wait for the upload of a copy. */
export class PieceStore {
  readonly #context: OffsiteContext;
  readonly #session: KeptSession;
  #header: { readonly value: AgeHeader; readonly madeAtMs: number } | undefined;

  constructor(context: OffsiteContext, everyMs: number) {
    this.#context = context;
    const idleMs = Math.max(MINUTE_MS, 3 * everyMs);
    // The thread keeps its priority. Otherwise it would be late on a busy host, with most to lose.
    this.#session = new KeptSession(context.store, { idleMs, keepsPriority: true });
  }

  /**
   * Returns how far the store has the chain, by its signed pieces.
   *
   * @throws {AgentError} The errors of `listPieces`.
   */
  async look(upload: ChainUpload, signal: AbortSignal): Promise<StoredFacts> {
    const { chain, lastIndex } = upload;
    // Pieces that end outside the log of this host are ignored: they can be of another history.
    const list = await this.#listNewest(
      upload,
      (piece) => canBeOf(this.#context, piece, chain) && piece.lastIndex <= lastIndex,
      signal,
    );
    return list === undefined ? { ranges: [] } : factsOf(list);
  }

  async #listNewest(
    upload: ChainUpload,
    isWanted: (piece: StoredPiece) => boolean,
    signal: AbortSignal,
  ): Promise<PieceList | undefined> {
    const first = await upload.firstBlockAfter(0, signal);
    const beganAtMs = first?.afterMs ?? first?.atMs ?? 0;
    const earliestMs = Math.max(beganAtMs, upload.facts.lastMs ?? 0);
    return await this.#session.use(signal, async (session) => {
      const store = { session, trust: await readTrustInStore(this.#context, session) };
      for (const backMs of LOOK_BACK_MS) {
        const sinceMs = Math.max(earliestMs, this.#context.clock.now() - backMs);
        const list = await listPieces(store, { sinceMs, isWanted });
        if (list.pieces.length > 0) return list;
        if (sinceMs === earliestMs) break;
      }
      return undefined;
    });
  }

  /**
   * Returns the last signed entry with the name of a chain, also beyond the log of this host.
   *
   * @throws {AgentError} The errors of `listPieces`.
   */
  async endOf(upload: ChainUpload, signal: AbortSignal): Promise<CommittedEnd | undefined> {
    const list = await this.#listNewest(
      upload,
      (piece) => chainName(piece) === chainName(upload.chain),
      signal,
    );
    const last = list?.pieces.reduce((a, b) => (b.lastIndex > a.lastIndex ? b : a));
    const seal = last && list?.seals.get(last.name);
    return seal && endOfPiece(last, seal.link);
  }

  /**
   * Stores blocks as one piece, with one request.
   *
   * @returns What the store has got.
   * @throws {AgentError} The errors of `lookBeforeWriting`, `sealPiece` and `RemoteCalls`.
   */
  async put(
    { chain, facts }: ChainUpload,
    blocks: readonly LogBlock[],
    signal: AbortSignal,
  ): Promise<StoredFacts> {
    const context = this.#context;
    const extent = blocks.reduce<PieceExtent | undefined>(extendedBy, undefined);
    if (extent === undefined) return { ranges: [] };
    await this.#claim(signal);
    const { firstIndex, lastIndex, lastMs } = extent;
    const by = context.identity.self;
    const name = pieceNameOf(
      { ...chain, ...extent, endMs: context.clock.now() },
      randomBytes(4).toString('hex'),
    );
    const before = facts.ranges.find((range) => range.lastIndex >= firstIndex - 1);
    const bytes = await sealPiece(context, {
      name,
      parts: [encodeHeader({ version: 1, ...chain, agent: by }), ...blocks.map((block) => block.bytes)],
      sinceIndex: Math.min(firstIndex, before?.firstIndex ?? firstIndex),
      link: blocks.slice(-1).map((block) => linkIn(block))[0],
      ageHeader: await this.#ageHeader(signal),
    });
    if (!(await this.#session.use(signal, (session) => session.putNew(name, bytes))))
      throw new AgentError('REMOTE_REFUSED', `${context.location} already has another ${name}`);
    return { ranges: [{ firstIndex, lastIndex }], lastMs, by };
  }

  get inSession(): InSession {
    return this.#session.borrow;
  }

  async close(): Promise<void> {
    await this.#session.close();
  }

  /** Claims the store for this cluster if needed, as a piece can come before the first copy. */
  async #claim(signal: AbortSignal): Promise<void> {
    const context = this.#context;
    if (context.claim.file.location === context.location && context.findings.current !== undefined) return;
    await claimStore(context, await lookBeforeWriting(context, signal), signal);
    await recordClaim(context, signal);
  }

  async #ageHeader(signal: AbortSignal): Promise<AgeHeader | undefined> {
    const { recipients, threadProgram, clock } = this.#context;
    if (recipients.length === 0) return undefined;
    if (this.#header === undefined || Math.abs(clock.now() - this.#header.madeAtMs) > HEADER_MS)
      this.#header = {
        value: await makeSharedHeader(threadProgram, recipients, signal),
        madeAtMs: clock.now(),
      };
    return this.#header.value;
  }
}

function factsOf({ pieces, seals }: PieceList): StoredFacts {
  const ranges = stretchesOf(pieces).map(({ firstIndex, lastIndex }) => ({ firstIndex, lastIndex }));
  const first = pieces.reduce((a, b) => (b.firstIndex < a.firstIndex ? b : a));
  const last = pieces.reduce((a, b) => (b.lastIndex > a.lastIndex ? b : a));
  // The seal tells where the stored entries begin, because the list has only the newest pieces.
  const firstIndex = seals.get(first.name)?.sinceIndex ?? first.firstIndex;
  const earlier = { firstIndex, lastIndex: first.lastIndex };
  return { ranges: [earlier, ...ranges], lastMs: last.lastMs, by: seals.get(last.name)?.by };
}
