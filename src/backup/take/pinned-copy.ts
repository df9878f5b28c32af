import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { runInThread, type ThreadJob, type ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { Clock } from '../../base/time/clock.ts';
import { decodeMetaPages, type MetaPages } from '../../etcd/bbolt/meta-pages.ts';
import type { KeptState } from '../../etcd/bbolt/page-file.ts';
import type { SnapshotChunk } from '../../etcd/client/grpc-calls/snapshot-chunk.ts';
import type { SnapshotStream } from '../../etcd/client/grpc-calls/snapshot-stream.ts';
import {
  cloneState,
  type FileToHash,
  type HashedCopy,
  type StateCopy,
  type StateToCopy,
} from './copy-state.ts';
import { whileProgressing } from './progress-watch.ts';

export interface PinnedCopyOptions {
  readonly threadProgram: ThreadProgram;
  readonly stallMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onBytes: OnBytes;
}

/**
 * More than etcd can send before the client reads: the stream's window of 1 MiB plus buffers on
 * both sides. If the stream delivers more than this after the copy, etcd kept its read transaction
 * open until then.
 */
const IN_FLIGHT_BYTES = 2 << 20;

/** etcd can send a smaller database completely before the client reads, which ends the pin. */
export const MIN_PINNED_BYTES = 2 * IN_FLIGHT_BYTES;

/**
 * Copies the database file of a running member while a snapshot stream pins its state. etcd reads
 * and sends almost nothing.
 *
 * While the stream is open and not read, etcd keeps its read transaction, so bbolt reuses no page
 * of that state. The stream starts with the meta pages of the state, which replace those of the
 * copy. The copy gets the size of the stream, which is the page after the last one of the state
 * (bbolt: tx.go, `Size`, `WriteTo`).
 *
 * @param stream - Not read before. Cancelled at the end.
 * @param to - Path that does not exist yet. A file can remain there after an error.
 * @throws {AgentError} `COPY_TORN` if the stream ended during the copy, and always for a database
 *   smaller than `MIN_PINNED_BYTES`; `SNAPSHOT_STALLED` or `ETCD_…` if there is no stream; the
 *   errors of the job `copy-state`.
 */
export async function copyPinned(
  stream: SnapshotStream,
  files: Omit<StateToCopy, keyof KeptState>,
  options: PinnedCopyOptions,
): Promise<StateCopy> {
  return await whilePinned(stream, options, async (state) => {
    const params = { ...files, ...state };
    const copy =
      (await cloneState(params)) ?? ((await runJob({ job: 'copy-state', params }, options)) as StateCopy);
    options.onBytes(copy.bodyBytes);
    return copy;
  });
}

/**
 * Calls `read` while etcd keeps one state of its database file unchanged. See `copyPinned`.
 *
 * @throws {AgentError} `COPY_TORN`, `SNAPSHOT_STALLED`, `ETCD_…`, and the errors of `read`.
 */
export async function whilePinned<T>(
  stream: SnapshotStream,
  options: Pick<PinnedCopyOptions, 'stallMs' | 'clock' | 'signal'>,
  read: (state: KeptState) => Promise<T>,
): Promise<T> {
  const pin = new Pin(stream);
  const stalled = { ...options, what: 'the snapshot stream sent no data' };
  try {
    const state = await whileProgressing(stalled, (signal) => pin.during(signal, () => pin.hold()));
    const result = await read(state);
    await whileProgressing(stalled, (signal) => pin.during(signal, () => pin.confirm()));
    return result;
  } finally {
    pin.release();
  }
}

/**
 * Runs the job `append-trailer` for a clone, or for any copy after a restart.
 *
 * @throws {AgentError} `SNAPSHOT_STALLED`, `CANCELLED`, and the errors of the job.
 */
export async function appendTrailer(
  file: FileToHash,
  { isUrgent = false, ...options }: PinnedCopyOptions & Pick<ThreadJob, 'isUrgent'>,
): Promise<HashedCopy> {
  return (await runJob({ job: 'append-trailer', params: file, isUrgent }, options)) as HashedCopy;
}

async function runJob(job: ThreadJob, options: PinnedCopyOptions): Promise<unknown> {
  const { threadProgram, onBytes } = options;
  const watch = { ...options, what: 'the copy made no progress' };
  return await whileProgressing(watch, (signal, onProgress) =>
    runInThread(threadProgram, job, {
      signal,
      onBytes: (bytes) => {
        onProgress();
        onBytes(bytes);
      },
    }),
  );
}

/** A snapshot stream that is kept open to pin the state of the database. */
class Pin {
  readonly #stream: SnapshotStream;
  readonly #chunks: AsyncIterator<SnapshotChunk>;

  constructor(stream: SnapshotStream) {
    this.#stream = stream;
    this.#chunks = stream[Symbol.asyncIterator]();
  }

  /** Reads only the meta pages. `sizeBytes` is the size of the state according to etcd. */
  async hold(): Promise<KeptState> {
    const { blob, remainingBytes } = await this.#next();
    const sizeBytes = blob.length + remainingBytes;
    let head = blob;
    let metaPages = decodeMetaPages(head);
    while (metaPages === undefined) {
      head = Buffer.concat([head, (await this.#next()).blob]);
      metaPages = decodeMetaPages(head);
    }
    requireSize(metaPages, sizeBytes);
    return { metaPages: Uint8Array.from(metaPages.bytes), sizeBytes };
  }

  /**
   * Verifies that the state was pinned until now, by reading more than etcd can have sent in
   * advance.
   *
   * @throws {AgentError} `COPY_TORN`, or the error of the stream.
   */
  async confirm(): Promise<void> {
    for (let readBytes = 0; readBytes <= IN_FLIGHT_BYTES;) readBytes += (await this.#next()).blob.length;
  }

  /** Releases the pin if `signal` is aborted during `work`. */
  async during<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const release = (): void => {
      this.release();
    };
    signal.addEventListener('abort', release, { once: true });
    try {
      return await work();
    } finally {
      signal.removeEventListener('abort', release);
    }
  }

  release(): void {
    this.#stream.cancel();
  }

  async #next(): Promise<SnapshotChunk> {
    const next = await this.#chunks.next();
    if (next.done !== true) return next.value;
    throw new AgentError('COPY_TORN', 'the snapshot stream ended during the copy');
  }
}

/** The stream announces the size that the meta pages contain. Otherwise the copy would not be its state. */
function requireSize({ newest }: MetaPages, sizeBytes: number): void {
  const usedBytes = newest.highWaterPage * newest.pageSizeBytes;
  if (usedBytes === sizeBytes) return;
  throw new AgentError(
    'COPY_TORN',
    `the snapshot stream announces ${sizeBytes} bytes, but its meta pages say ${usedBytes}`,
  );
}
