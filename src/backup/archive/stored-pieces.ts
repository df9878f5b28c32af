import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { lookAt } from '../../base/disks/directory-access.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { namesIn } from '../../base/files/directories.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { compareHistories } from '../../formats/cluster/history.ts';
import type { ChainId, PieceSummary } from '../../formats/log/log-piece.ts';
import type { LogBlock } from '../pieces/log-block.ts';
import type { LogSource } from '../pieces/log-source.ts';
import { encodeHeader, extendedBy, readPiece, type PieceExtent } from '../pieces/piece-file.ts';
import {
  chainName,
  closedFileName,
  openFileName,
  parseChainName,
  parseClosedFileName,
  parseOpenFileName,
  pieceName,
} from './piece-names.ts';

const READ_BYTES = 256 << 10;

/** The piece that this agent appends to. All of it is on the disk. */
interface OpenPiece {
  readonly summary: PieceSummary;
  readonly header: Buffer;
  /** The position of each block in the file of the open piece. */
  readonly blocks: readonly { readonly lastIndex: number; readonly offset: number }[];
}

/** An open piece that an earlier process left. */
interface LeftPiece {
  readonly path: string;
  /** Describes the piece up to its last good block. Missing if it has none. */
  readonly summary: PieceSummary | undefined;
}

interface FoundPieces {
  readonly closed: PieceSummary[];
  readonly left: LeftPiece[];
  /** The open piece of this process, if its file exists. */
  own?: PieceSummary;
}

/** Reads the pieces of this host: `log/<agent>/<chain>/` in the snapshot directory. */
export class StoredPieces implements LogSource {
  readonly name: string;
  readonly snapshotDirectory: string;
  readonly directory: string;
  open: OpenPiece | undefined;
  /** The newest piece, and until when no entry followed it. No file changes for this time. */
  unchanged: { readonly name: string; readonly untilMs: number } | undefined;

  constructor(snapshotDirectory: string, agent: string) {
    this.name = agent;
    this.snapshotDirectory = snapshotDirectory;
    // Each agent has its own directory, because hosts can share a snapshot directory by mistake.
    this.directory = join(snapshotDirectory, 'log', agent);
  }

  async list(): Promise<PieceSummary[]> {
    const { closed, left, own } = await this.find();
    const all = [...closed, ...left.map(({ summary }) => summary), own];
    return all.filter((piece) => piece !== undefined).map((piece) => this.withIdleTime(piece));
  }

  withIdleTime(piece: PieceSummary): PieceSummary {
    const { unchanged } = this;
    if (piece.name !== unchanged?.name || piece.lastMs === undefined) return piece;
    return { ...piece, lastMs: Math.max(piece.lastMs, unchanged.untilMs) };
  }

  async find(): Promise<FoundPieces> {
    const found: FoundPieces = { closed: [], left: [] };
    for (const { chain, name } of await lookAt(this.snapshotDirectory, () => this.#files())) {
      const summary = parseClosedFileName(chain, name);
      if (summary !== undefined) found.closed.push(summary);
      const firstIndex = parseOpenFileName(name);
      if (firstIndex === undefined) continue;
      if (this.open?.summary.name === pieceName(chain, firstIndex)) found.own = this.open.summary;
      else found.left.push({ path: this.pathOf(chain, name), summary: await this.#scan(chain, firstIndex) });
    }
    return found;
  }

  /** Whether the file of a listed piece has all of its bytes. False also if it was closed since. */
  async hasSizeOf(piece: PieceSummary): Promise<boolean> {
    const name =
      piece.name === this.open?.summary.name ? openFileName(piece.firstIndex) : closedFileName(piece);
    const file = await lookAt(this.snapshotDirectory, () => ifPresent(stat(this.pathOf(piece, name))));
    return (file?.size ?? 0) >= piece.sizeBytes;
  }

  pathOf(chain: ChainId, fileName = ''): string {
    return join(this.directory, chainName(chain), fileName);
  }

  /** Yields a piece's bytes. @throws {AgentError} `STORAGE_ABSENT`, `DIRECTORY_UNRESPONSIVE` */
  async *read(piece: PieceSummary, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    yield* this.#readFrom(piece, 0, signal);
  }

  /** Yields the stored blocks of a chain that end after `index`. See `LogArchive`. */
  async *blocksAfter(chain: ChainId, index: number, signal: AbortSignal): AsyncGenerator<LogBlock> {
    const own = this.open?.summary;
    const isOpenEnough =
      own !== undefined && compareHistories(own, chain) !== 'other' && own.firstIndex <= index + 1;
    const pieces = (isOpenEnough ? [own] : await this.list())
      .filter((piece) => compareHistories(piece, chain) !== 'other')
      .sort((a, b) => a.firstIndex - b.firstIndex);
    let reached = index;
    for (const piece of pieces) {
      if (piece.lastIndex <= reached) continue;
      for await (const { block } of goodBlocksOf(this.#readAfter(piece, reached, signal))) {
        if (block.lastIndex <= reached) continue;
        reached = block.lastIndex;
        yield block;
      }
    }
  }

  /** Returns the blocks of a piece, up to the first damaged one. */
  async *blocksOf(piece: PieceSummary, signal: AbortSignal): AsyncGenerator<LogBlock> {
    for await (const { block } of goodBlocksOf(this.#readFrom(piece, 0, signal))) yield block;
  }

  /** Reads a piece. Skips the open one up to `index`, as the uploader often asks for its end. */
  async *#readAfter(piece: PieceSummary, index: number, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const own = this.open?.summary.name === piece.name ? this.open : undefined;
    const offset = own?.blocks.find(({ lastIndex }) => lastIndex > index)?.offset;
    if (own !== undefined && offset !== undefined) yield own.header;
    yield* this.#readFrom(piece, offset ?? 0, signal);
  }

  async *#readFrom(piece: PieceSummary, offset: number, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const own = this.open?.summary;
    const openBytes = own?.name === piece.name ? own.sizeBytes : piece.sizeBytes;
    const { file, sizeBytes } = await lookAt(this.snapshotDirectory, async () => {
      const found = await ifPresent(open(this.pathOf(piece, openFileName(piece.firstIndex))));
      if (found !== undefined) return { file: found, sizeBytes: openBytes };
      const closed = (await namesIn(this.pathOf(piece)))
        .map((name) => parseClosedFileName(piece, name))
        .find((other) => other?.firstIndex === piece.firstIndex);
      const file = closed && (await ifPresent(open(this.pathOf(piece, closedFileName(closed)))));
      if (file !== undefined) return { file, sizeBytes: Infinity };
      throw new AgentError('STORAGE_ABSENT', `${this.directory} no longer has the file ${piece.name}`);
    });
    try {
      for (let at = offset; at < sizeBytes;) {
        signal?.throwIfAborted();
        const buffer = Buffer.allocUnsafe(Math.min(READ_BYTES, sizeBytes - at));
        const position = at;
        const { bytesRead } = await lookAt(this.snapshotDirectory, () => file.read({ buffer, position }));
        if (bytesRead === 0) return;
        at += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    } finally {
      // The read does not wait for the file to close, because the directory can hang.
      file.close().catch(() => undefined);
    }
  }

  async #files(): Promise<{ readonly chain: ChainId; readonly name: string }[]> {
    const files = [];
    for (const chain of (await namesIn(this.directory)).map(parseChainName)) {
      if (chain === undefined) continue;
      for (const name of await namesIn(this.pathOf(chain))) files.push({ chain, name });
    }
    return files;
  }

  async #scan(chain: ChainId, firstIndex: number): Promise<PieceSummary | undefined> {
    const named = { ...chain, name: pieceName(chain, firstIndex) };
    const chunks = this.#readFrom({ ...named, firstIndex, lastIndex: firstIndex, sizeBytes: Infinity }, 0);
    let extent: PieceExtent | undefined;
    let sizeBytes = 0;
    for await (const { header, block } of goodBlocksOf(chunks)) {
      sizeBytes += (extent === undefined ? encodeHeader(header).length : 0) + block.bytes.length;
      extent = extendedBy(extent, block);
    }
    return extent?.firstIndex === firstIndex ? { ...named, ...extent, sizeBytes } : undefined;
  }
}

/** Yields the blocks of a piece. Ends without an error where the piece is damaged or gone. */
async function* goodBlocksOf(chunks: AsyncIterable<Uint8Array>): ReturnType<typeof readPiece> {
  try {
    yield* readPiece(chunks);
  } catch (error) {
    if (!(error instanceof AgentError) || !['LOG_DAMAGED', 'STORAGE_ABSENT'].includes(error.code))
      throw error;
  }
}
