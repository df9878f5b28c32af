import { bytesIn, numberIn, parseProtobuf } from '../../../base/encodings/protobuf.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';

/** One message of `Maintenance.Snapshot`. */
export interface SnapshotChunk {
  /** A view into the message, not a copy. It keeps the whole message of 32 KiB in memory. */
  readonly blob: Buffer;
  /**
   * The remaining database bytes after this chunk. 0 in the last chunk and in the SHA-256 chunk
   * after it.
   */
  readonly remainingBytes: number;
}

const REMAINING_BYTES_FIELD = 2;
const BLOB_FIELD = 3;
const SHOWN_BYTES = 16;

/**
 * Decodes a `SnapshotResponse` without copying its blob. Ignores unknown fields from a later etcd.
 * The last value of a repeated field counts, as in every protobuf decoder.
 *
 * @throws {AgentError} `ETCD_REFUSED` for an invalid message.
 */
export function decodeSnapshotChunk(message: Buffer): SnapshotChunk {
  const fields = parseProtobuf(message);
  const remainingBytes = fields && numberIn(fields, REMAINING_BYTES_FIELD);
  const blob = fields && bytesIn(fields, BLOB_FIELD);
  if (remainingBytes !== undefined && blob !== undefined)
    return { blob: message.subarray(blob.start, blob.end), remainingBytes };
  const begin = message.toString('hex', 0, SHOWN_BYTES);
  throw new AgentError(
    'ETCD_REFUSED',
    `a message of ${message.length} bytes in the snapshot stream is not a SnapshotResponse; it begins ${begin}`,
  );
}
