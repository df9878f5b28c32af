import { asAgentError, type AgentError } from '../../base/agent-error.ts';
import type { OnBytes } from '../../base/hash-file.ts';
import type { Transaction } from '../../etcd/client/transaction.ts';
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
    for await (const batch of batchesOf(read(writes, writing.source), bytesOf)) {
      if (signal.aborted) break;
      await run.write(batch);
      settledBytes += batch.reduce((sum, { value }) => sum + value.length, 0);
      writing.onBytes?.(settledBytes);
    }
  } catch (error) {
    return run.report(writes.count, asAgentError(error));
  }
  return run.report(writes.count);
}

type Guarded = KeyAndValue & Pick<PlannedWrite, 'guardRevision'>;

function* read(writes: PlannedWrites, source: KeySource): Generator<Guarded> {
  for (const write of writes) yield { ...source.read(write), guardRevision: write.guardRevision };
}

function bytesOf({ key, value }: Guarded): number {
  return requestBytes(key.length, value.length);
}

class WriteRun {
  readonly #writing: Writing;
  readonly #sent = new AbortController().signal;
  #written = 0;
  #writtenBytes = 0;
  #unchanged = 0;
  #overtaken = 0;
  #tooLarge = 0;
  #uncertain = 0;
  #revision: number | undefined;

  constructor(writing: Writing) {
    this.#writing = writing;
  }

  get settled(): number {
    return this.#written + this.#unchanged + this.#overtaken + this.#tooLarge;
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
      for (const entry of changed) await this.#settleChanged(entry);
      rest = unchanged;
    }
  }

  report(planned: number, failure?: AgentError): WriteReport {
    return {
      written: this.#written,
      writtenBytes: this.#writtenBytes,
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
      return await this.#writing.etcd.txn(guardedPuts(batch), this.#sent);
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

  async #settleChanged({ key, value, guardRevision }: Guarded): Promise<void> {
    const [found] = await compareKeys(this.#writing.etcd, [{ key, value: () => value }], this.#sent);
    if (found?.kind === 'present' && found.sameValue) {
      this.#unchanged += 1;
      return;
    }
    this.#overtaken += 1;
    this.#leave({
      key,
      reason: 'overtaken',
      plannedRevision: guardRevision,
      found: found ?? { kind: 'absent' },
    });
  }

  #noteWritten(batch: readonly Guarded[], revision: number): void {
    this.#written += batch.length;
    this.#writtenBytes += batch.reduce((sum, { value }) => sum + value.length, 0);
    this.#revision = revision;
  }

  #leave(key: SkippedKey): void {
    this.#writing.onSkipped?.(key);
  }
}

function guardedPuts(batch: readonly Guarded[]): Transaction {
  return {
    compare: batch.map(({ key, guardRevision }) => ({
      key,
      target: 'modRevision',
      is: 'equal',
      to: guardRevision,
    })),
    success: batch.map(({ key, value }) => ({ kind: 'put', key, value })),
    failure: batch.map(({ key }) => keyOnlyRange(key)),
  };
}
