import { open, rm, type FileHandle } from 'node:fs/promises';
import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { AgentError, withFileSystemCode } from '../../base/errors/agent-error.ts';
import { atPath } from '../../base/errors/file-system-error.ts';
import { OverlappedWriter } from '../../base/files/overlapped-writer.ts';
import { trailerText } from '../../base/text/hash-mismatch.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { SnapshotStream } from '../../etcd/client/grpc-calls/snapshot-stream.ts';
import { TRAILER_BYTES, TrailerHash, type TrailerCheck } from '../catalog/verify/trailer-hash.ts';
import { whileProgressing } from './progress-watch.ts';

export interface SaveStreamOptions {
  /** Saving fails after this time without new data. */
  readonly stallMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onBytes?: OnBytes;
}

/**
 * Writes a snapshot stream to a synced file and verifies size and trailer. Memory use does not
 * depend on the size of the database.
 *
 * @param stream - Cancelled after an error.
 * @param path - Path that does not exist yet. Removed after an error.
 * @returns Size and SHA-256 of the file, including the trailer.
 * @throws {AgentError} `SNAPSHOT_TRUNCATED`, `SNAPSHOT_HASH_MISMATCH`, `SNAPSHOT_STALLED`,
 *   `CANCELLED`, `NO_SPACE`, or the error of the stream (`ETCD_…`).
 * @see etcd-io/etcd: server/etcdserver/api/v3rpc/maintenance.go for the format of the stream.
 */
export async function saveStream(
  stream: SnapshotStream,
  path: string,
  options: SaveStreamOptions,
): Promise<{ sizeBytes: number; sha256: string }> {
  let file: FileHandle | undefined;
  try {
    file = await open(path, 'wx', 0o600);
    return await atPath(path, saveInto(file, stream, options));
  } catch (error) {
    stream.cancel();
    if (file !== undefined) await rm(path, { force: true });
    throw withFileSystemCode(error);
  } finally {
    await file?.close();
  }
}

async function saveInto(
  file: FileHandle,
  stream: SnapshotStream,
  options: SaveStreamOptions,
): Promise<{ sizeBytes: number; sha256: string }> {
  const verification = new TrailerHash();
  const writer = new OverlappedWriter(file, (block) => {
    verification.update(block);
  });
  try {
    const watch = { ...options, what: 'the snapshot stream sent no data' };
    const announcedBytes = await whileProgressing(watch, (signal, onProgress) =>
      readInto(writer, stream, {
        signal,
        onBytes: (bytes) => {
          onProgress();
          options.onBytes?.(bytes);
        },
      }),
    );
    // Checked before the last sync, because a damaged file need not be synced.
    await writer.flush();
    const checked = verification.finish();
    requireComplete(checked, announcedBytes);
    await writer.end();
    return { sizeBytes: checked.sizeBytes, sha256: checked.sha256 };
  } finally {
    await writer.settle();
  }
}

/** @returns The size that etcd announced, without the trailer; `undefined` if no data arrived. */
async function readInto(
  writer: OverlappedWriter,
  stream: SnapshotStream,
  { signal, onBytes }: { readonly signal: AbortSignal; readonly onBytes: OnBytes },
): Promise<number | undefined> {
  const cancel = (): void => {
    stream.cancel();
  };
  signal.addEventListener('abort', cancel, { once: true });
  let announcedBytes: number | undefined;
  try {
    for await (const { blob, remainingBytes } of stream) {
      announcedBytes ??= blob.length + remainingBytes;
      await writer.append(blob);
      onBytes(writer.sizeBytes);
    }
    // A cancelled stream can end without an error.
    signal.throwIfAborted();
    return announcedBytes;
  } finally {
    signal.removeEventListener('abort', cancel);
  }
}

function requireComplete(found: TrailerCheck, announcedBytes: number | undefined): void {
  const { sizeBytes } = found;
  const expectedBytes = announcedBytes === undefined ? undefined : announcedBytes + TRAILER_BYTES;
  if (!found.hasTrailerSize || sizeBytes !== expectedBytes) {
    throw new AgentError(
      'SNAPSHOT_TRUNCATED',
      `the stream ended after ${sizeBytes} bytes, expected ${expectedBytes ?? 'an unknown number'}`,
      { details: { sizeBytes } },
    );
  }
  if (found.trailerFits) return;
  throw new AgentError('SNAPSHOT_HASH_MISMATCH', trailerText('the received data', found));
}
