import type { JournalEntry } from '../../../src/formats/recovery/journal.ts';
import { lineOf, parseLines } from '../../../src/recovery/restore/journal/journal-lines.ts';
import { Breach, CallFailed, HostDown } from '../accidents.ts';

/** A crash or error during the next append. */
export type AppendAccident =
  | 'killed-before-write'
  | 'killed-before-sync'
  | 'killed-after-sync'
  | 'power-cut-before-sync'
  | 'error-nothing-written'
  | 'error-part-written'
  | 'error-all-written';

export interface PendingAccident {
  readonly accident: AppendAccident;
  /** The part of the line that is written, from 0 to 1. */
  readonly part: number;
}

/** A journal file with lines in the real format. */
export class SimulatedJournal {
  readonly #host: string;
  /** The content that a read returns. */
  #seen = '';
  /** The synced content, which survives a power cut. */
  #onDisk = '';
  /**
   * The end of the valid lines. The next append overwrites leftovers of a failed append after it.
   */
  #end = 0;
  /** Number of successfully appended entries. They must survive every crash. */
  #acknowledged = 0;
  #nextAccident: PendingAccident | undefined;

  constructor(host: string) {
    this.#host = host;
  }

  arm(accident: PendingAccident): void {
    this.#nextAccident = accident;
  }

  /** Whether a failed append left data that the next start may read. */
  get isUnsettled(): boolean {
    return this.#seen.length > this.#end;
  }

  disarm(): void {
    this.#nextAccident = undefined;
  }

  /**
   * @throws {CallFailed} `JOURNAL_UNWRITABLE`. The entries may or may not be in the journal then.
   */
  append(entries: readonly JournalEntry[]): void {
    const line = lineOf(entries);
    const { accident, part } = this.#nextAccident ?? { accident: undefined, part: 0 };
    this.#nextAccident = undefined;
    if (accident === 'killed-before-write') throw new HostDown(this.#host, false);
    if (accident === 'error-nothing-written') throw unwritable();
    const isTorn = accident === 'error-part-written';
    const written = isTorn ? line.slice(0, Math.floor(line.length * part)) : line;
    this.#seen = this.#seen.slice(0, this.#end) + written;
    if (isTorn || accident === 'error-all-written') throw unwritable();
    if (accident === 'killed-before-sync') throw new HostDown(this.#host, false);
    if (accident === 'power-cut-before-sync') throw new HostDown(this.#host, true);
    this.#onDisk = this.#seen;
    if (accident === 'killed-after-sync') throw new HostDown(this.#host, false);
    this.#end = this.#seen.length;
    this.#acknowledged += entries.length;
  }

  /** Removes the file after a failed write of the first line. */
  discard(): void {
    this.#seen = '';
  }

  /** @param part - The part of the unsynced data that survives, from 0 to 1. */
  powerCut(part: number): void {
    const unsynced = this.#seen.length - this.#end;
    this.#seen = part < 0.4 ? this.#onDisk : this.#seen.slice(0, this.#end + Math.ceil(unsynced * part));
    this.#onDisk = this.#seen;
  }

  /** Returns the entries, as at the start of an agent. Removes an incomplete last line. */
  open(): JournalEntry[] {
    const { entries, endBytes } = parseLines(Buffer.from(this.#seen, 'latin1'), 'simulated journal');
    if (entries.length < this.#acknowledged) {
      throw new Breach(`I8: ${this.#host} lost ${this.#acknowledged - entries.length} synced entries`);
    }
    this.#seen = this.#seen.slice(0, endBytes);
    this.#onDisk = this.#seen;
    this.#end = endBytes;
    this.#acknowledged = entries.length;
    return entries;
  }
}

function unwritable(): CallFailed {
  return new CallFailed('JOURNAL_UNWRITABLE', 'a write failed');
}
