import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { changeIn, lookAt } from '../../base/disks/directory-access.ts';
import { removeIfEmpty } from '../../base/files/directories.ts';
import { renameDurably, syncDirectory } from '../../base/files/durable-file.ts';
import { writeFully } from '../../base/files/write-fully.ts';
import type { PassPoint } from '../../base/tasks/crash-point.ts';
import { withOwnSignal } from '../../base/time/time-limit.ts';
import type { ChainId, PieceHeader, PieceSummary } from '../../formats/log/log-piece.ts';
import type { LogBlock } from '../pieces/log-block.ts';
import { encodeHeader, extendedBy } from '../pieces/piece-file.ts';
import { chainOf, closedFileName, openFileName, pieceName } from './piece-names.ts';
import type { StoredPieces } from './stored-pieces.ts';

/**
 * Changes the pieces of this host. Call one method at a time. After an error, call `recover` before the next append.
 * The methods throw the file system's error, or `DIRECTORY_UNRESPONSIVE`.
 */
export class PieceWriter {
  readonly #pieces: StoredPieces;
  readonly #pass: PassPoint;
  readonly #signal: AbortSignal;

  /** @param signal - After an abort, a directory that hangs is given up sooner. */
  constructor(pieces: StoredPieces, pass: PassPoint, signal: AbortSignal) {
    this.#pieces = pieces;
    this.#pass = pass;
    this.#signal = signal;
  }

  /** Closes the pieces that a crash or an error left open, after their last good block. */
  async recover(): Promise<void> {
    this.#pieces.open = undefined;
    for (const { path, summary } of (await this.#pieces.find()).left) {
      await this.#change(async () => {
        if (summary === undefined) {
          await rm(path, { force: true });
          return;
        }
        const file = await open(path, 'r+');
        try {
          await file.truncate(summary.sizeBytes);
          await file.datasync();
        } finally {
          await file.close();
        }
        await this.#rename(summary);
      });
    }
  }

  /** Appends a block durably. Begins a piece with this header if none is open. */
  async append(block: LogBlock, newHeader: PieceHeader): Promise<PieceSummary> {
    const { summary: before, header = encodeHeader(newHeader), blocks = [] } = this.#pieces.open ?? {};
    const chain = chainOf(before ?? newHeader);
    const extent = extendedBy(before, block);
    const path = this.#pieces.pathOf(chain, openFileName(extent.firstIndex));
    const offset = before?.sizeBytes ?? header.length;
    await this.#change(async () => {
      if (before === undefined) await this.#create(path, header);
      const file = await open(path, 'r+');
      try {
        this.#pass('log/before append');
        await writeFully(file, block.bytes, offset);
        this.#pass('log/after append');
        await file.datasync();
      } finally {
        await file.close();
      }
    });
    const name = pieceName(chain, extent.firstIndex);
    const summary = { ...chain, name, ...extent, sizeBytes: offset + block.bytes.length };
    this.#pieces.open = { summary, header, blocks: [...blocks, { lastIndex: block.lastIndex, offset }] };
    return summary;
  }

  async close(): Promise<void> {
    const summary = this.#pieces.open?.summary;
    if (summary === undefined) return;
    await this.#change(() => this.#rename(summary));
    this.#pieces.open = undefined;
  }

  /** Removes closed pieces, as `StoredPieces.find` returned them. A piece that comes back after a crash does no harm. */
  async remove(pieces: readonly PieceSummary[]): Promise<void> {
    for (const piece of pieces) {
      await this.#change(async () => {
        await rm(this.#pieces.pathOf(piece, closedFileName(piece)), { force: true });
        this.#pass('log/after remove piece');
        await removeIfEmpty(this.#pieces.pathOf(piece));
      });
    }
  }

  /** Gives a closed chain an origin, so that it no longer matches another history. */
  async label(chain: ChainId, origin: string): Promise<void> {
    const [from, to] = [this.#pieces.pathOf(chain), this.#pieces.pathOf({ ...chain, origin })];
    await this.#change(() => renameDurably(from, to));
  }

  async #create(path: string, header: Buffer): Promise<void> {
    const { directory, snapshotDirectory } = this.#pieces;
    const isNew = (await mkdir(dirname(path), { recursive: true, mode: 0o700 })) !== undefined;
    const file = await open(path, 'wx', 0o600);
    try {
      await writeFully(file, header, 0);
    } finally {
      await file.close();
    }
    const parents = isNew ? [directory, dirname(directory), snapshotDirectory] : [];
    for (const each of [dirname(path), ...parents]) await syncDirectory(each);
    this.#pass('log/after open piece');
  }

  async #rename(summary: PieceSummary): Promise<void> {
    const from = this.#pieces.pathOf(summary, openFileName(summary.firstIndex));
    const to = this.#pieces.pathOf(summary, closedFileName(this.#pieces.withIdleTime(summary)));
    this.#pass('log/before close piece');
    // `lookAt` runs one call at a time, so no list misses the piece under both of its names.
    await lookAt(this.#pieces.snapshotDirectory, () => rename(from, to));
    await syncDirectory(dirname(to));
    this.#pass('log/after close piece');
  }

  async #change(change: () => Promise<void>): Promise<void> {
    await withOwnSignal(this.#signal, (signal) =>
      changeIn(this.#pieces.snapshotDirectory, change, { signal }),
    );
  }
}
