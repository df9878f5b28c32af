import { join } from 'node:path';
import { lookAt } from '../../base/disks/directory-access.ts';
import { freeSpaceBytes, requireFreeSpace } from '../../base/disks/free-space.ts';
import { jsonIfValid } from '../../base/encodings/stored-json.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { readTextIfPresent, writeTextDurably } from '../../base/files/durable-file.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import { openHistories } from '../../formats/cluster/history.ts';
import type { PieceSummary } from '../../formats/log/log-piece.ts';
import { windowCut, type WindowCut } from '../../formats/log/log-status.ts';
import {
  bytesOfPieces,
  chainsIn,
  decidePieceRetention,
  endMsOf,
  type LocalBase,
  type LogLimits,
  type PieceRetention,
} from './piece-retention.ts';
import type { PieceWriter } from './piece-writer.ts';
import type { StoredPieces } from './stored-pieces.ts';

export interface KeeperOptions extends LogLimits {
  readonly bases: () => Promise<LocalBase[]>;
  readonly isInUse?: (id: string) => boolean;
  readonly lineage: () => Pick<LineageRecord, 'generations' | 'histories'>;
  /** Returns the space that must stay free for etcd. */
  readonly reservedBytes: () => Promise<number>;
  /** Returns the space for a replay and a restore. Default: none. */
  readonly recoveryBytes?: () => Promise<number>;
  readonly clock: Clock;
  readonly log: Log;
}

const TIDY_EVERY_MS = 60_000;

/** Removes pieces that are older than the window, over the size limit, or in the way of etcd or a recovery. */
export class PieceKeeper {
  /** The name of the piece that the log continues. The archive sets it, and it never expires. */
  newest: string | undefined;
  /** Whether the last cleanup found that the newest piece needs a new base. */
  needsBase = false;
  readonly cut: CutRecord;
  readonly #pieces: StoredPieces;
  readonly #writer: PieceWriter;
  readonly #options: KeeperOptions;
  #tidiedMs = -Infinity;
  #addedBytes = 0;
  #isNewestMissing = false;
  #reservedBytes: number | undefined;

  constructor(pieces: StoredPieces, writer: PieceWriter, options: KeeperOptions) {
    this.cut = new CutRecord(pieces.directory, options);
    this.#pieces = pieces;
    this.#writer = writer;
    this.#options = options;
  }

  /** Returns which pieces and bases to keep now. Removes nothing. */
  async decide(known?: readonly LocalBase[]): Promise<PieceRetention> {
    const { windowMs, maxSizeBytes, isInUse, clock } = this.#options;
    // The size limit leaves room for what the pieces grow between two cleanups.
    const limits = { windowMs, maxSizeBytes: maxSizeBytes - this.#stepBytes };
    const bases = known ?? (await this.#options.bases());
    const pieces = await this.#pieces.list();
    const newest = this.newest ?? chainsIn(pieces).at(-1)?.at(-1)?.name;
    const held = openHistories(this.#options.lineage().histories);
    return decidePieceRetention({ ...limits, held, isInUse, pieces, bases, newest, nowMs: clock.now() });
  }

  makeDue(): void {
    this.#tidiedMs = -Infinity;
  }

  /** Returns true once after a cleanup that did not find the newest piece. */
  takeMissingNewest(): boolean {
    const isMissing = this.#isNewestMissing;
    this.#isNewestMissing = false;
    return isMissing;
  }

  /** Removes expired pieces once a minute, and more if etcd needs the space. Never rejects. */
  async tidyIfDue(): Promise<void> {
    if (Math.abs(this.#options.clock.now() - this.#tidiedMs) < TIDY_EVERY_MS) return;
    try {
      await this.#tidy();
      await this.#leaveFree(0);
    } catch (error) {
      this.#options.log.warn({ problem: messageOf(error) }, 'cannot remove old pieces of the log');
    }
  }

  /** Makes room for a block. @throws {AgentError} `NO_SPACE` */
  async requireSpace(sizeBytes: number): Promise<void> {
    if (this.#addedBytes + sizeBytes > this.#stepBytes) await this.#tidy();
    this.#addedBytes += sizeBytes;
    if (await this.#leaveFree(sizeBytes)) return;
    await requireFreeSpace(this.#pieces.snapshotDirectory, sizeBytes, this.#reservedBytes);
  }

  /** Removes the oldest pieces for a snapshot, which is worth more, but only if that suffices. */
  async makeRoom(missingBytes: number): Promise<void> {
    const { closed } = await this.#pieces.find();
    if (bytesOfPieces(closed.filter(({ name }) => name !== this.newest)) >= missingBytes)
      await this.#free(missingBytes);
  }

  /** Returns how much more free space a replay and a restore would need. */
  async missingForRecovery(): Promise<number> {
    const { reservedBytes, recoveryBytes } = this.#options;
    const neededBytes = (this.#reservedBytes ??= await reservedBytes()) + ((await recoveryBytes?.()) ?? 0);
    return neededBytes - (await freeSpaceBytes(this.#pieces.snapshotDirectory));
  }

  /**
   * Removes the oldest pieces if that frees enough space for a recovery. A recovery replays the
   * pieces after the last base, so they can go only after a new base.
   */
  async #leaveRoomForRecovery({ kept, spare }: PieceRetention): Promise<void> {
    const missingBytes = await this.missingForRecovery();
    if (missingBytes <= 0) return;
    if (bytesOfPieces(spare) >= missingBytes) await this.#free(missingBytes + this.#stepBytes, spare);
    else this.needsBase ||= bytesOfPieces(kept) >= missingBytes + this.#stepBytes;
  }

  /** Removes the oldest pieces until `missingBytes` are freed. Keeps the newest piece. */
  async #free(missingBytes: number, among?: readonly PieceSummary[]): Promise<void> {
    const { expired, kept } = await this.decide();
    const chosen: PieceSummary[] = [];
    let freedBytes = 0;
    for (const piece of (among ?? [...expired, ...kept]).filter(({ name }) => name !== this.newest)) {
      if (freedBytes >= missingBytes) break;
      chosen.push(piece);
      freedBytes += piece.sizeBytes;
    }
    if (chosen.length === 0) return;
    await this.#remove(chosen);
    await this.cut.note('space', chosen, [...expired, ...kept]);
    this.#options.log.warn({ freedBytes }, 'removed the oldest pieces of the log, because space is short');
    this.makeDue();
  }

  get #stepBytes(): number {
    return this.#options.maxSizeBytes / 16;
  }

  async #tidy(): Promise<void> {
    [this.#tidiedMs, this.#addedBytes, this.#reservedBytes] = [this.#options.clock.now(), 0, undefined];
    const retention = await this.decide();
    const { expired, kept, overLimit, needsBase } = retention;
    this.#isNewestMissing = this.newest !== undefined && !kept.some(({ name }) => name === this.newest);
    this.needsBase = needsBase;
    await this.#remove(expired);
    await this.cut.load();
    await this.cut.note('size', overLimit, [...overLimit, ...kept]);
    await this.#leaveRoomForRecovery(retention);
  }

  /** Removes pieces if a write would leave etcd too little space. True if there was enough. */
  async #leaveFree(sizeBytes: number): Promise<boolean> {
    const reservedBytes = (this.#reservedBytes ??= await this.#options.reservedBytes());
    const missingBytes = sizeBytes + reservedBytes - (await freeSpaceBytes(this.#pieces.snapshotDirectory));
    if (missingBytes > 0) await this.#free(missingBytes);
    return missingBytes <= 0;
  }

  async #remove(pieces: readonly PieceSummary[]): Promise<void> {
    if (pieces.length === 0) return;
    const closed = new Map((await this.#pieces.find()).closed.map((piece) => [piece.name, piece]));
    await this.#writer.remove(pieces.flatMap(({ name }) => closed.get(name) ?? []));
  }
}

/** The pieces reach back to a base, which can be half a window before the start of the window. */
const WINDOWS_KEPT = 1.5;

/** Remembers that a limit has cut the window, because the pieces that are left do not show it. */
class CutRecord {
  readonly #path: string;
  readonly #options: LogLimits & { readonly clock: Clock };
  #last: WindowCut | undefined;

  constructor(directory: string, options: LogLimits & { readonly clock: Clock }) {
    this.#path = join(directory, 'cut.json');
    this.#options = options;
  }

  /** `undefined` when the cut has left the window, or the limit was raised. */
  get current(): WindowCut | undefined {
    const last = this.#last;
    if (last === undefined || Date.parse(last.until) < this.#startMs) return undefined;
    return last.by === 'size' && this.#options.maxSizeBytes > last.limitBytes ? undefined : last;
  }

  async load(): Promise<void> {
    if (this.#last !== undefined) return;
    const text = await lookAt(this.#path, () => readTextIfPresent(this.#path)).catch(() => undefined);
    this.#last ??= windowCut.safeParse(jsonIfValid(text ?? '')).data;
  }

  /** @param all - The pieces before the removal. They give the rate of writes. */
  async note(
    by: WindowCut['by'],
    removed: readonly PieceSummary[],
    all: readonly PieceSummary[],
  ): Promise<void> {
    const { clock, windowMs, maxSizeBytes: limitBytes } = this.#options;
    if (endMsOf(removed) <= this.#startMs) return;
    const firstMs = all.reduce((first, piece) => Math.min(first, piece.firstMs ?? first), clock.now() - 1000);
    const windows = Math.max(1, windowMs / (clock.now() - firstMs));
    const neededBytes = Math.ceil(WINDOWS_KEPT * windows * bytesOfPieces(all));
    this.#last = { version: 1, by, until: new Date(endMsOf(removed)).toISOString(), limitBytes, neededBytes };
    // On a full disk, the record lasts only until the agent stops.
    await lookAt(this.#path, () => writeTextDurably(this.#path, JSON.stringify(this.#last))).catch(
      () => undefined,
    );
  }

  get #startMs(): number {
    return this.#options.clock.now() - this.#options.windowMs;
  }
}
