import type { LogPosition, RaftEntry } from './record-data.ts';
import { requestForNewCluster } from './request-for-new-cluster.ts';

/** An entry that no leader can replace. */
export interface CommittedEntry extends LogPosition {
  /** See `requestForNewCluster`. */
  readonly request: Buffer | undefined;
}

/** Receives the records of a log in their order, and holds each entry back until it is known to be committed. */
export class CommittedEntries {
  /** The newest entry that was read, committed or not. */
  last: LogPosition | undefined;
  /** The index of the last snapshot record that was read. */
  snapshotIndex = 0;
  /** True if the log replaced an entry that its member had applied. `--force-new-cluster` does that. */
  isRewritten = false;
  readonly #fromIndex: number;
  /** Without a gap. */
  #waiting: CommittedEntry[] = [];
  #committed: CommittedEntry[] = [];
  #appliedIndex = 0;

  /** @param fromIndex - Earlier entries are left out. */
  constructor(fromIndex: number) {
    this.#fromIndex = fromIndex;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** A repeated index replaces that entry and all after it. */
  entry(entry: RaftEntry): void {
    const { index, term } = entry;
    this.isRewritten ||= index <= this.#appliedIndex;
    this.last = { index, term };
    const position = index - (this.#waiting[0]?.index ?? index);
    this.#waiting.length = position < 0 || position > this.#waiting.length ? 0 : position;
    if (index < this.#fromIndex) return;
    const request = requestForNewCluster(entry);
    this.#waiting.push({ index, term, request: request && Buffer.from(request) });
  }

  /** A state record. If it is ahead of the entries, it belongs to a snapshot from the leader, and not to them. */
  commit(index: number): void {
    if (index <= (this.last?.index ?? 0)) this.#release(index);
  }

  /** A snapshot from the leader replaces the entries that wait. A snapshot of the member itself is at one of them. */
  snapshot({ index, term }: LogPosition): void {
    this.snapshotIndex = index;
    const position = index - (this.#waiting[0]?.index ?? Infinity);
    if (position < 0) return;
    if (this.#waiting[position]?.term === term) this.#release(index);
    else this.forgetWaiting();
  }

  /**
   * What the member had applied before the last records were read. At rest, the last commit is only in etcd's memory.
   * The term proves that the entries in the file are those of that leader, and not older ones that it replaces.
   */
  applied({ index, term }: LogPosition): void {
    if (this.last === undefined || this.last.term < term) return;
    this.#appliedIndex = Math.max(this.#appliedIndex, Math.min(index, this.last.index));
    this.#release(index);
  }

  /** For records that cannot be read: they can have replaced these entries. */
  forgetWaiting(): void {
    this.#waiting = [];
  }

  /** Returns each committed entry once, the oldest first. There is a gap where the log has one. */
  take(): CommittedEntry[] {
    return this.#committed.splice(0);
  }

  #release(index: number): void {
    const count = index + 1 - (this.#waiting[0]?.index ?? Infinity);
    if (count > 0) for (const entry of this.#waiting.splice(0, count)) this.#committed.push(entry);
  }
}
