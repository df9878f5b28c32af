import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { lookAt } from '../../base/directory-access.ts';
import { readTextIfPresent, writeTextDurably } from '../../base/files/durable-file.ts';
import { jsonIfValid } from '../../base/stored-json.ts';
import type { PieceSummary } from '../../formats/log-piece.ts';
import { windowCut, type WindowCut } from '../../formats/log-status.ts';
import { bytesOfPieces, endMsOf, type LogLimits } from './piece-retention.ts';

/** The pieces reach back to a base, which can be half a window before the start of the window. */
const WINDOWS_KEPT = 1.5;

/** Remembers that a limit has cut the window, because the pieces that are left do not show it. */
export class CutRecord {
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
