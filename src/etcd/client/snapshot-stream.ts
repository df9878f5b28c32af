import { AgentError } from '../../base/agent-error.ts';
import { ChunkReader } from './chunk-reader.ts';
import type { EtcdConnection } from './connection.ts';
import type { SnapshotChunk } from './snapshot-chunk.ts';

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
