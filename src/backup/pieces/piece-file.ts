import { parseStoredJson } from '../../base/encodings/stored-json.ts';
import { formatTooNew } from '../../base/files/state-file.ts';
import { pieceHeader, type PieceHeader, type PieceSummary } from '../../formats/log/log-piece.ts';
import { BLOCK_HEAD_BYTES, blockSizeOf, damagedLog, parseBlock, type LogBlock } from './log-block.ts';

const MAX_HEADER_BYTES = 4096;
const NEWLINE = 0x0a;

export function encodeHeader(header: PieceHeader): Buffer {
  return Buffer.from(`${JSON.stringify(pieceHeader.parse(header))}\n`);
}

/**
 * Reads and checks the blocks of a piece. Keeps one block in memory.
 *
 * @throws {AgentError} `LOG_DAMAGED` after the last good block, also if the bytes end inside a block;
 *   `FORMAT_TOO_NEW`; the errors of `chunks`.
 */
export async function* readPiece(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<{ readonly header: PieceHeader; readonly block: LogBlock }> {
  const pending = new PendingBytes();
  let header: PieceHeader | undefined;
  let lastIndex: number | undefined;
  for await (const chunk of chunks) {
    pending.add(chunk);
    header ??= takeHeader(pending);
    while (header !== undefined && pending.sizeBytes >= BLOCK_HEAD_BYTES) {
      const sizeBytes = blockSizeOf(pending.first(BLOCK_HEAD_BYTES));
      if (pending.sizeBytes < sizeBytes) break;
      const block = parseBlock(pending.take(sizeBytes));
      if (lastIndex !== undefined && block.firstIndex !== lastIndex + 1)
        throw damagedLog(`entry ${block.firstIndex} follows entry ${lastIndex}`);
      lastIndex = block.lastIndex;
      yield { header, block };
    }
  }
  if (header === undefined || pending.sizeBytes > 0) throw damagedLog('the file is cut off');
}

/** The range of entries and times in the blocks of a piece. */
export type PieceExtent = Omit<PieceSummary, 'name' | 'clusterId' | 'origin' | 'sizeBytes'>;

/** Returns the extent of a piece after one more block. */
export function extendedBy(extent: PieceExtent | undefined, block: LogBlock): PieceExtent {
  const { firstIndex, afterMs } = extent ?? block;
  const { lastIndex, revisionAtMost } = block;
  const firstMs = extent?.firstMs ?? block.atMs;
  return { firstIndex, lastIndex, afterMs, firstMs, lastMs: block.atMs ?? extent?.lastMs, revisionAtMost };
}

function takeHeader(pending: PendingBytes): PieceHeader | undefined {
  const end = pending.first(Math.min(pending.sizeBytes, MAX_HEADER_BYTES)).indexOf(NEWLINE);
  if (end < 0 && pending.sizeBytes < MAX_HEADER_BYTES) return undefined;
  if (end < 0) throw damagedLog('the file has no header');
  const found = parseStoredJson(pending.take(end + 1).toString(), pieceHeader, 'header');
  if (found.state === 'read') return found.value;
  throw found.state === 'newer'
    ? formatTooNew('a file of the log', found.problem)
    : damagedLog(found.problem);
}

/** Joins chunks only when their bytes are needed, so that a large block is copied once. */
class PendingBytes {
  sizeBytes = 0;
  #chunks: Buffer[] = [];

  /** Copies the chunk, because a source can use its memory again. */
  add(chunk: Uint8Array): void {
    this.#chunks.push(Buffer.from(chunk));
    this.sizeBytes += chunk.length;
  }

  first(sizeBytes: number): Buffer {
    const [head] = this.#chunks;
    if (head !== undefined && head.length >= sizeBytes) return head.subarray(0, sizeBytes);
    const joined = Buffer.concat(this.#chunks);
    this.#chunks = [joined];
    return joined.subarray(0, sizeBytes);
  }

  take(sizeBytes: number): Buffer {
    const taken = this.first(sizeBytes);
    this.#chunks[0] = this.#chunks[0]?.subarray(sizeBytes) ?? taken;
    this.sizeBytes -= sizeBytes;
    return taken;
  }
}
