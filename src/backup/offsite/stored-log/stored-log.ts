import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import { collect } from '../../../base/tasks/batches.ts';
import type { PieceSummary } from '../../../formats/log/log-piece.ts';
import { damagedLog } from '../../pieces/log-block.ts';
import type { LogSource } from '../../pieces/log-source.ts';
import { decryptPayload, NONCE_BYTES } from '../../sealing/age-payload.ts';
import { openSharedHeader } from '../../sealing/shared-header.ts';
import { KeptSession } from '../../stores/thread/kept-session.ts';
import { CALLS_AT_ONCE } from '../../stores/thread/store-session.ts';
import { readTrustInStore, type CopyTrust } from '../signatures/copy-trust.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import { listPieces, type ListedTimes, type StoredPiece } from './list-pieces.ts';
import { parsePieceName, type NamedPiece } from './piece-names.ts';
import { downloadPiece, type CheckedPiece } from './sealed-piece.ts';

const IDLE_MS = 3000;
const AHEAD_BYTES = 8 << 20;
/** How many refused objects a message names, because its length is limited. */
const MAX_NAMED = 5;

export interface StoredLogOptions {
  readonly context: Pick<OffsiteContext, 'store' | 'identity' | 'location' | 'threadProgram'>;
  /** The secret keys. If none fits, `list` works, and `read` throws `IDENTITY_REJECTED`. */
  readonly identities: readonly string[];
}

/** Returns the store as a source of the log, for one command. Makes no request yet. */
export function openStoredLog(options: StoredLogOptions): StoredLog {
  return new StoredLog(options);
}

/** The log in the store. Its thread ends by itself after some seconds without a call. */
export class StoredLog implements LogSource {
  readonly name: string;
  /** Set after a read with no fitting key, which `readChain` reports only as a gap. */
  rejectedKey: AgentError | undefined;
  /** The pieces that a list has left out, because the store did not give their bytes. */
  readonly unread: (PieceSummary & { readonly problem: string })[] = [];
  readonly #options: StoredLogOptions;
  readonly #session: KeptSession;
  readonly #refused = new Map<string, string>();
  /** The decrypted file keys, by the header of age, which the pieces of an hour share. */
  readonly #fileKeys = new Map<string, Promise<Uint8Array>>();
  #trust: CopyTrust | undefined;
  /** The pieces from `readAhead` whose download has not begun, the next one last. */
  #announced: PieceSummary[] = [];
  #ahead: { readonly piece: PieceSummary; readonly download: Promise<CheckedPiece> }[] = [];

  constructor(options: StoredLogOptions) {
    this.name = options.context.location;
    this.#options = options;
    this.#session = new KeptSession(options.context.store, { idleMs: IDLE_MS });
  }

  /** The objects that `list` or `read` has refused so far, as sentences for the operator. */
  get problems(): string[] {
    const all = [...this.#refused].map(
      ([name, problem]) => `${name} in ${this.name} is not used: ${problem}`,
    );
    const more = all.length - MAX_NAMED;
    return more > 1 ? [...all.slice(-MAX_NAMED), `${more} more objects of the log are not used`] : all;
  }

  /** What the names of the refused objects claim. */
  get refusedPieces(): NamedPiece[] {
    return [...this.#refused.keys()].flatMap((name) => parsePieceName(name) ?? []);
  }

  async list(times: ListedTimes, signal: AbortSignal): Promise<PieceSummary[]> {
    const { pieces, refused, unread } = await this.#session.use(signal, async (session) => {
      const trust = (this.#trust = await readTrustInStore(this.#options.context, session));
      const isWanted = ({ name }: PieceSummary): boolean => !this.#refused.has(name);
      return await listPieces({ session, trust }, { ...times, isWanted });
    });
    for (const [name, problem] of refused) this.#refused.set(name, problem);
    for (const piece of unread) this.unread.push({ ...piece, problem: refused.get(piece.name) ?? '' });
    return [...pieces];
  }

  readAhead(pieces: readonly PieceSummary[]): void {
    this.#announced = pieces.toReversed();
    this.#ahead = [];
  }

  async *read(piece: PieceSummary, signal: AbortSignal): AsyncIterable<Uint8Array> {
    this.#fetchAhead(signal);
    const next = this.#ahead[0]?.piece.name === piece.name ? this.#ahead.shift() : undefined;
    const { seal, body } = await (next?.download ?? this.#download(piece, signal));
    const { ageHeaderBytes } = seal;
    if (ageHeaderBytes === undefined) {
      yield body;
      return;
    }
    const fileKey = await this.#fileKeyOf(body.subarray(0, ageHeaderBytes), signal);
    const payload = body.subarray(ageHeaderBytes);
    yield* decryptPayload(fileKey, payload.subarray(0, NONCE_BYTES), [payload.subarray(NONCE_BYTES)]);
  }

  /** Ends the thread now, so that a command need not wait for it. */
  async close(): Promise<void> {
    await this.#session.close();
  }

  #fetchAhead(signal: AbortSignal): void {
    let sizeBytes = this.#ahead.reduce((sum, { piece }) => sum + piece.sizeBytes, 0);
    while (this.#ahead.length < 2 * CALLS_AT_ONCE && sizeBytes < AHEAD_BYTES) {
      const piece = this.#announced.pop();
      if (piece === undefined) return;
      const download = this.#download(piece, signal);
      // A failed download is ignored here, because the read of its piece throws the error.
      download.catch(() => undefined);
      this.#ahead.push({ piece, download });
      sizeBytes += piece.sizeBytes;
    }
  }

  /** A listed piece has the time of its upload. The distrust of a host applies from such a time on. */
  async #download(
    { name, sizeBytes, ...listed }: PieceSummary & Partial<StoredPiece>,
    signal: AbortSignal,
  ): Promise<CheckedPiece> {
    const found = await this.#session.use(signal, async (session) => {
      const trust = (this.#trust ??= await readTrustInStore(this.#options.context, session));
      const storedAtMs = listed.storedAtMs ?? (await collect(session.scan(name)))[0]?.storedAtMs;
      if (storedAtMs === undefined) return { problem: 'it was removed' };
      return await downloadPiece({ session, trust }, { name, sizeBytes, storedAtMs });
    });
    if (!('problem' in found)) return found;
    this.#refused.set(name, found.problem);
    throw found.isUnread ? new AgentError('REMOTE_REFUSED', found.problem) : damagedLog(found.problem);
  }

  async #fileKeyOf(bytes: Buffer, signal: AbortSignal): Promise<Uint8Array> {
    const { context, identities } = this.#options;
    if (identities.length === 0) throw this.#rejectKey(`the log in ${this.name} is encrypted`);
    const header = bytes.toString('latin1');
    // The header is copied, because a message to a thread would take the whole buffer behind it.
    const key =
      this.#fileKeys.get(header) ??
      openSharedHeader(context.threadProgram, { bytes: Uint8Array.from(bytes), identities }, signal);
    this.#fileKeys.set(header, key);
    try {
      return await key;
    } catch (error) {
      if (asAgentError(error).code === 'IDENTITY_REJECTED')
        throw this.#rejectKey(`none of the ${identities.length} secret key(s) opens the log in ${this.name}`);
      this.#fileKeys.delete(header);
      throw error;
    }
  }

  #rejectKey(found: string): AgentError {
    const advice = 'Give `lifeboat snapshot fetch` the secret key with `--identity-file`';
    return (this.rejectedKey = new AgentError('IDENTITY_REJECTED', `${found}. ${advice}`));
  }
}
