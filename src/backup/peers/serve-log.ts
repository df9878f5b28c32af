import { AgentError } from '../../base/errors/agent-error.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import { PIECE_PART_BYTES, PIECES_PER_PART } from '../../formats/log/log-transfer.ts';
import type { PeerHandlers, PeerParams, PeerResult } from '../../formats/methods/peer-methods.ts';
import type { LogSource } from '../pieces/log-source.ts';

type Methods = Pick<PeerHandlers, 'log.pieces' | 'log.read'>;
type Part = PeerResult<'log.read'>;

/** How many unfinished reads of peers are kept. Each keeps a file open. */
const MAX_OPEN_READS = 4;

/** Offers the pieces of this host to its peers. */
export function serveLog(source: LogSource): { readonly methods: Methods; close(): Promise<void> } {
  const reads = new OpenReads(source);
  const methods: Methods = {
    'log.pieces': async (_peer, { sinceMs, offset }, signal) => {
      // New pieces come last, so that they do not move the others between two calls.
      const all = (await source.list({ sinceMs }, signal)).toSorted(
        (a, b) => (a.firstMs ?? 0) - (b.firstMs ?? 0) || a.firstIndex - b.firstIndex,
      );
      const end = offset + PIECES_PER_PART;
      return { pieces: all.slice(offset, end), isLast: end >= all.length };
    },
    'log.read': (peer, request, signal) => reads.partFor(peer, request, signal),
  };
  return { methods, close: () => reads.close() };
}

/** Keeps reads open between two calls, because a source can only read a piece from its beginning. */
class OpenReads {
  readonly #source: LogSource;
  readonly #closing = new AbortController();
  readonly #waiting = new Map<string, AsyncGenerator<Part, Part>>();

  constructor(source: LogSource) {
    this.#source = source;
  }

  async partFor(peer: string, { piece, offset }: PeerParams<'log.read'>, signal: AbortSignal): Promise<Part> {
    const keyAt = (at: number): string => JSON.stringify([peer, piece.clusterId, piece.name, at]);
    const open = this.#waiting.get(keyAt(offset));
    this.#waiting.delete(keyAt(offset));
    const parts =
      open ?? partsOf(this.#source.read(await this.#find(piece, signal), this.#closing.signal), offset);
    const { value } = await parts.next();
    const nextKey = keyAt(offset + PIECE_PART_BYTES);
    if (value.isLast || this.#waiting.has(nextKey)) await parts.return(END);
    else this.#waiting.set(nextKey, parts);
    await this.#keepAtMost(MAX_OPEN_READS);
    return value;
  }

  async close(): Promise<void> {
    this.#closing.abort(new AgentError('CANCELLED', 'the agent is stopping'));
    await this.#keepAtMost(0);
  }

  /** Finds a requested piece in the local list, so that a name from a peer never becomes a path. */
  async #find({ name, clusterId, firstIndex }: PieceSummary, signal: AbortSignal): Promise<PieceSummary> {
    const listed = (await this.#source.list({}, signal)).filter(
      (piece) => piece.clusterId === clusterId && piece.firstIndex === firstIndex,
    );
    // If no name matches, the only piece with this first entry is used.
    const found =
      listed.find((piece) => piece.name === name) ?? (listed.length === 1 ? listed[0] : undefined);
    if (found !== undefined) return found;
    throw new AgentError('LOG_GAP', `${this.#source.name} no longer has the log from entry ${firstIndex} on`);
  }

  async #keepAtMost(count: number): Promise<void> {
    for (const [key, parts] of this.#waiting) {
      if (this.#waiting.size <= count) return;
      this.#waiting.delete(key);
      await parts.return(END);
    }
  }
}

const END: Part = { content: '', isLast: true };

async function* partsOf(chunks: AsyncIterable<Uint8Array>, offset: number): AsyncGenerator<Part, Part> {
  let pending = Buffer.alloc(0);
  let position = 0;
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk.subarray(Math.max(0, offset - position))]);
    position += chunk.length;
    for (; pending.length > PIECE_PART_BYTES; pending = pending.subarray(PIECE_PART_BYTES))
      yield { content: pending.toString('base64', 0, PIECE_PART_BYTES), isLast: false };
  }
  return { content: pending.toString('base64'), isLast: true };
}
