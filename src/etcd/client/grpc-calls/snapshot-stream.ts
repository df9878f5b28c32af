import { status, type Client, type ClientReadableStream, type StatusObject } from '@grpc/grpc-js';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { MaintenanceService } from '../../generated/etcdserverpb/maintenance.ts';
import type { EtcdConnection } from '../connection/connection.ts';
import { explainCallError, metadataWith } from '../connection/grpc-call.ts';
import { explainAbort } from '../connection/grpc-failure.ts';
import { decodeSnapshotChunk, type SnapshotChunk } from './snapshot-chunk.ts';

/**
 * The database of a member from `Maintenance.Snapshot`: the file in chunks, then its SHA-256 in a
 * separate chunk (etcd-io/etcd:server/etcdserver/api/v3rpc/maintenance.go). Connects when the first
 * chunk is read.
 *
 * When the caller does not read, etcd waits. It keeps its read transaction open until the stream
 * ends. During that time, the pages of this snapshot remain unchanged in the database file.
 */
export interface SnapshotStream {
  /**
   * Reads the chunks. Possible only once. Leaving the loop ends the call. The end of the loop means
   * that gRPC reported the status OK. The caller verifies the data.
   *
   * The iterator throws `AgentError`: `CANCELLED` after `cancel` or the signal, `ETCD_UNREACHABLE`
   * when the connection is cut, `ETCD_AUTH_FAILED`, …
   */
  [Symbol.asyncIterator](): AsyncIterator<SnapshotChunk>;
  /** Ends the call and closes the connection immediately. */
  cancel(): void;
}

/** A learner of 3.4 has no stream. One that tells no version refuses the login, which the stream needs too. */
export function refusesSnapshots({
  isLearner,
  version,
}: {
  readonly isLearner?: boolean | undefined;
  readonly version?: string | undefined;
}): boolean {
  return isLearner === true && (version?.startsWith('3.4.') ?? true);
}

/** @param signal - Ends the stream as `cancel` does. */
export function openSnapshotStream(connection: EtcdConnection, signal: AbortSignal): SnapshotStream {
  const cancelled = new AbortController();
  const either = AbortSignal.any([signal, cancelled.signal]);
  let isTaken = false;
  return {
    [Symbol.asyncIterator]: () => {
      if (isTaken) throw new AgentError('INTERNAL', 'a snapshot stream can be read only once');
      isTaken = true;
      return readChunks(connection, either);
    },
    cancel: () => {
      cancelled.abort();
    },
  };
}

async function* readChunks(connection: EtcdConnection, signal: AbortSignal): AsyncGenerator<SnapshotChunk> {
  const { reader, first } = await connection.withToken({ signal }, (token) =>
    openReader(connection, { token, signal }),
  );
  try {
    for (let chunk = first; chunk !== undefined; chunk = await reader.read()) yield chunk;
  } finally {
    reader.close();
  }
}

/**
 * Opens a reader and reads the first chunk, because only this shows whether etcd accepts the token.
 */
async function openReader(
  connection: EtcdConnection,
  { token, signal }: { readonly token: string | undefined; readonly signal: AbortSignal },
): Promise<{ reader: ChunkReader; first: SnapshotChunk | undefined }> {
  const channel = await connection.openStreamChannel();
  const reader = new ChunkReader(channel, { endpoint: connection.endpoint, token, signal });
  try {
    return { reader, first: await reader.read() };
  } catch (error) {
    reader.close();
    throw error;
  }
}

const METHOD = MaintenanceService.snapshot;

/**
 * One `Maintenance.Snapshot` call on a separate channel. Buffers at most about 1.5 MiB ahead of
 * `read`. `close` releases everything immediately, also without a pending `read`.
 */
class ChunkReader {
  readonly #channel: Client;
  readonly #stream: ClientReadableStream<SnapshotChunk>;
  readonly #endpoint: string;
  readonly #signal: AbortSignal;
  #end: { readonly failure: Error | undefined } | undefined;
  #wake: () => void = () => undefined;

  constructor(channel: Client, call: { endpoint: string; token: string | undefined; signal: AbortSignal }) {
    this.#channel = channel;
    this.#endpoint = call.endpoint;
    this.#signal = call.signal;
    this.#stream = channel.makeServerStreamRequest(
      METHOD.path,
      METHOD.requestSerialize,
      decodeSnapshotChunk,
      {},
      metadataWith(call.token),
    );
    this.#stream.on('readable', () => {
      this.#wake();
    });
    this.#stream.on('error', (error) => {
      this.#finish(error);
    });
    // Uses `status`, not `end`: grpc-js emits `end` before it reports an error.
    this.#stream.on('status', ({ code }: StatusObject) => {
      if (code === status.OK) this.#finish(undefined);
    });
    if (call.signal.aborted) this.close();
    else call.signal.addEventListener('abort', this.close, { once: true });
  }

  /**
   * Returns the next chunk, or `undefined` after the last one. Do not call it in parallel. @throws
   * {AgentError} When the call fails.
   */
  async read(): Promise<SnapshotChunk | undefined> {
    for (;;) {
      if (this.#signal.aborted) throw explainAbort(this.#endpoint, METHOD.path, this.#signal);
      const failure = this.#end?.failure;
      if (failure !== undefined) throw this.#explain(failure);
      const chunk = this.#stream.read() as SnapshotChunk | null;
      if (chunk !== null) return chunk;
      if (this.#end !== undefined && this.#stream.readableLength === 0) return undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  readonly close = (): void => {
    this.#signal.removeEventListener('abort', this.close);
    this.#stream.cancel();
    this.#channel.close();
    this.#wake();
  };

  #finish(failure: Error | undefined): void {
    this.#end ??= { failure };
    this.#wake();
  }

  #explain(failure: Error): Error {
    return explainCallError(failure, {
      endpoint: this.#endpoint,
      method: METHOD.path,
      signal: this.#signal,
    });
  }
}
