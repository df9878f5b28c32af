import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { asAgentError, type AgentError } from '../../base/errors/agent-error.ts';
import { limitGarbage } from '../../base/tasks/limit-garbage.ts';
import type { Transaction } from '../../etcd/client/grpc-calls/transaction.ts';
import { idToHex } from '../../etcd/client/grpc-calls/wire-numbers.ts';
import { batchesOf, requestBytes } from './batches.ts';
import { compareKeys, keyOnlyRange, modRevisionsOf, type KeyClient } from './compare-keys.ts';
import type { ClusterKey } from './decide-key.ts';
import type { KeyAndValue, KeySource } from './key-source.ts';
import type { PlannedWrite, PlannedWrites } from './planned-writes.ts';

/**
 * A planned key that was not written, because another client changed it (`overtaken`) or it exceeds
 * etcd's request limit.
 */
export type SkippedKey = { readonly key: Buffer } & (
  | { readonly reason: 'overtaken'; readonly plannedRevision: number; readonly found: ClusterKey }
  | { readonly reason: 'too-large'; readonly valueSizeBytes: number }
);

/** Results of the planned writes. The counts add up to the number of planned writes. */
export interface WriteReport {
  readonly written: number;
  readonly writtenBytes: number;
  readonly deleted: number;
  /** Another client has written the same value in the meantime. */
  readonly unchanged: number;
  readonly overtaken: number;
  readonly tooLarge: number;
  /** The request failed, but etcd may have written these keys. */
  readonly uncertain: number;
  /** Not attempted. */
  readonly remaining: number;
  /** Revision of the last write. */
  readonly revision?: number;
  /** The error that stopped the writes. */
  readonly failure?: AgentError;
}

export interface Writing {
  readonly source: KeySource;
  /** Has the keys to delete. */
  readonly present?: KeySource | undefined;
  /** Gives each key its lease. Default: none. */
  readonly keepsLeases?: boolean;
  readonly etcd: KeyClient;
  readonly onSkipped?: (key: SkippedKey) => void;
  /** Called after each request with the total size of the processed values. */
  readonly onBytes?: OnBytes;
}

/**
 * Writes the planned keys in transactions. Skips keys that another client has changed since
 * planning.
 *
 * @param signal - Stops between two transactions. A running transaction completes, so that its
 *   result is known.
 * @returns A report, also after an error. This function does not throw.
 */
export async function writePlanned(
  writes: PlannedWrites,
  writing: Writing,
  signal: AbortSignal,
): Promise<WriteReport> {
  const run = new WriteRun(writing);
  let settledBytes = 0;
  try {
    for await (const batch of batchesOf(read(writes, writing), bytesOf)) {
      if (signal.aborted) break;
      await run.write(batch);
      settledBytes += batch.reduce((sum, { value }) => sum + value.length, 0);
      writing.onBytes?.(settledBytes);
      limitGarbage();
    }
  } catch (error) {
    return run.report(writes.count, asAgentError(error));
  }
  return run.report(writes.count);
}

type Guarded = KeyAndValue & PlannedWrite;

function* read(writes: PlannedWrites, { source, present, keepsLeases = false }: Writing): Generator<Guarded> {
  for (const write of writes) {
    if (!write.isDeletion) yield { ...write, ...source.read(write), ...(!keepsLeases && { lease: 0n }) };
    // The key is copied, because it would keep the whole value in memory.
    else if (present !== undefined)
      yield { ...write, key: Buffer.from(present.read(write).key), value: Buffer.of() };
  }
}

function bytesOf({ key, value }: Guarded): number {
  return requestBytes(key.length, value.length);
}

class WriteRun {
  readonly #writing: Writing;
  readonly #sent = new AbortController().signal;
  #written = 0;
  #writtenBytes = 0;
  #deleted = 0;
  #unchanged = 0;
  #overtaken = 0;
  #tooLarge = 0;
  #uncertain = 0;
  #revision: number | undefined;

  constructor(writing: Writing) {
    this.#writing = writing;
  }

  get settled(): number {
    return this.#written + this.#deleted + this.#unchanged + this.#overtaken + this.#tooLarge;
  }

  /** Each round completes at least one key, so the loop ends. */
  async write(batch: readonly Guarded[]): Promise<void> {
    for (let rest = batch; rest.length > 0;) {
      const result = await this.#send(rest);
      if (result === 'too-large') {
        await this.#writeHalves(rest);
        return;
      }
      if (result.succeeded) {
        this.#noteWritten(rest, result.revision);
        return;
      }
      const found = modRevisionsOf(result);
      const [unchanged, changed] = [
        rest.filter(({ guardRevision }, index) => found[index] === guardRevision),
        rest.filter(({ guardRevision }, index) => found[index] !== guardRevision),
      ];
      const toCompare = changed.map(({ key, value }) => ({ key, value: () => value }));
      const compared = await compareKeys(this.#writing.etcd, toCompare, this.#sent);
      for (const [index, entry] of changed.entries()) this.#settleChanged(entry, compared[index]);
      rest = unchanged;
    }
  }

  report(planned: number, failure?: AgentError): WriteReport {
    return {
      written: this.#written,
      writtenBytes: this.#writtenBytes,
      deleted: this.#deleted,
      unchanged: this.#unchanged,
      overtaken: this.#overtaken,
      tooLarge: this.#tooLarge,
      uncertain: this.#uncertain,
      remaining: planned - this.settled - this.#uncertain,
      ...(this.#revision === undefined ? {} : { revision: this.#revision }),
      ...(failure === undefined ? {} : { failure }),
    };
  }

  async #send(batch: readonly Guarded[]) {
    try {
      return await this.#writing.etcd.txn(guardedWrites(batch), this.#sent);
    } catch (thrown) {
      const error = asAgentError(thrown);
      if (error.code === 'ETCD_REQUEST_TOO_LARGE') return 'too-large';
      // etcd may have processed the request anyway.
      if (error.retryable) this.#uncertain += batch.length;
      throw error;
    }
  }

  /** Splits the batch, because the cluster may have lower limits than etcd's defaults. */
  async #writeHalves(batch: readonly Guarded[]): Promise<void> {
    const [first] = batch;
    if (first !== undefined && batch.length === 1) {
      this.#tooLarge += 1;
      this.#leave({ key: first.key, reason: 'too-large', valueSizeBytes: first.value.length });
      return;
    }
    const middle = batch.length >>> 1;
    await this.write(batch.slice(0, middle));
    await this.write(batch.slice(middle));
  }

  #settleChanged({ key, guardRevision, isDeletion }: Guarded, found: ClusterKey = { kind: 'absent' }): void {
    if (isDeletion ? found.kind === 'absent' : found.kind === 'present' && found.sameValue) {
      this.#unchanged += 1;
      return;
    }
    this.#overtaken += 1;
    this.#leave({
      key,
      reason: 'overtaken',
      plannedRevision: guardRevision,
      found,
    });
  }

  #noteWritten(batch: readonly Guarded[], revision: number): void {
    const deleted = batch.filter(({ isDeletion }) => isDeletion).length;
    this.#deleted += deleted;
    this.#written += batch.length - deleted;
    this.#writtenBytes += batch.reduce((sum, { value }) => sum + value.length, 0);
    this.#revision = revision;
  }

  #leave(key: SkippedKey): void {
    this.#writing.onSkipped?.(key);
  }
}

function guardedWrites(batch: readonly Guarded[]): Transaction {
  return {
    compare: batch.map(({ key, guardRevision }) => ({
      key,
      target: 'modRevision',
      is: 'equal',
      to: guardRevision,
    })),
    success: batch.map(({ key, value, isDeletion, lease = 0n }) =>
      isDeletion
        ? { kind: 'deleteRange', key }
        : { kind: 'put', key, value, ...(lease !== 0n && { lease: idToHex(lease) }) },
    ),
    failure: batch.map(({ key }) => keyOnlyRange(key)),
  };
}
