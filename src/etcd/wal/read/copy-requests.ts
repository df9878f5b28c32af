import { AgentError } from '../../../base/errors/agent-error.ts';
import type { LogFollower } from '../records/log-summary.ts';
import type { LogPosition, RaftEntry, SnapshotMark } from '../records/record-data.ts';
import { requestForNewCluster } from '../requests/request-for-new-cluster.ts';
import { followWal } from './read-wal.ts';

/** The entries of a log that a database does not contain. */
export interface UnappliedEntries {
  /** `member/wal` of the data directory, or etcd's `--wal-dir`. */
  readonly directory: string;
  /** The last raft index that the database contains. */
  readonly afterIndex: number;
}

type AddRequest = (request: {
  /** From 1 on. A repeated position replaces the request there and all requests after it. */
  readonly position: number;
  readonly payload: Buffer | undefined;
}) => void;

/**
 * Copies the requests at the end of a log, committed or not: a member often learns of the last commits only with the next
 * write. Memory use does not depend on the size of the log.
 *
 * @returns The last entry of the log.
 * @throws {AgentError} `WAL_DAMAGED` if entries are missing, and the errors of `readWal`.
 */
export async function copyRequests(
  { directory, afterIndex }: UnappliedEntries,
  add: AddRequest,
  signal: AbortSignal,
): Promise<LogPosition> {
  const open = (): RequestCopy => new RequestCopy(afterIndex, add);
  const reading = { afterIndex, open, hasPayloads: true };
  const { facts, follower } = await followWal(directory, reading, signal);
  const { missingIndex } = follower;
  if (missingIndex === undefined) return { index: facts.lastIndex, term: facts.lastTerm };
  throw new AgentError(
    'WAL_DAMAGED',
    `the database ends at raft index ${afterIndex}, but ${directory} has no entry ${missingIndex}`,
  );
}

class RequestCopy implements LogFollower {
  /** The first entry that neither the database nor the log contains. */
  missingIndex: number | undefined;
  #lastIndex: number;
  readonly #afterIndex: number;
  readonly #add: AddRequest;

  constructor(afterIndex: number, add: AddRequest) {
    this.#afterIndex = afterIndex;
    this.#lastIndex = afterIndex;
    this.#add = add;
  }

  entry(entry: RaftEntry): void {
    if (entry.index <= this.#afterIndex) return;
    this.#follow(entry.index);
    if (this.missingIndex !== undefined) return;
    this.#add({ position: entry.index - this.#afterIndex, payload: requestForNewCluster(entry) });
  }

  discardFrom(index: number): void {
    // In the copy, a repeated position replaces the same entries.
    this.#lastIndex = Math.min(this.#lastIndex, Math.max(this.#afterIndex, index - 1));
  }

  commit(): void {
    // All entries are copied, whether they are known to be committed or not.
  }

  snapshot({ index }: SnapshotMark): void {
    // The leader sent a snapshot with entries that this log never had.
    if (index > this.#lastIndex) this.#follow(index + 1);
  }

  #follow(index: number): void {
    if (index > this.#lastIndex + 1) this.missingIndex ??= this.#lastIndex + 1;
    this.#lastIndex = index;
  }
}
