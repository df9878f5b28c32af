import { pipeline } from 'node:stream/promises';
import * as zlib from 'node:zlib';
import { AgentError, messageOf, systemCodeOf } from '../base/agent-error.ts';
import type { Compression } from '../formats/offsite/copy-manifest.ts';

/** Node has these functions since 22.15. */
interface ZstdFunctions {
  zstdCompressSync(
    content: Uint8Array,
    options: { chunkSize: number; params: Record<number, number>; pledgedSrcSize: number },
  ): Buffer;
  zstdDecompressSync(frame: Uint8Array, options: { chunkSize: number; maxOutputLength: number }): Buffer;
}

const { zstdCompressSync, zstdDecompressSync } = zlib as Partial<ZstdFunctions>;
const { ZSTD_c_compressionLevel, ZSTD_c_checksumFlag } = zlib.constants as unknown as Record<string, number>;

/** The best compression that this release of Node has. */
export const COMPRESSION: Compression = zstdCompressSync === undefined ? 'gzip' : 'zstd';

/** The most content of a frame. The file is then about 1 % larger than with a single frame. */
export const FRAME_CONTENT_BYTES = 4 << 20;
/** Content that cannot be compressed becomes slightly larger. */
const MAX_FRAME_BYTES = FRAME_CONTENT_BYTES + (64 << 10);
const OUTPUT_BYTES = 1 << 20;

/**
 * Compresses up to `FRAME_CONTENT_BYTES` to a frame of zstd, or a member of gzip. These formats allow
 * several of them in one file.
 *
 * Blocks, so that the work has the low priority of the worker thread. The streams of `node:zlib` use
 * threads with the priority of the agent, and would slow down etcd.
 */
export function compressFrame(content: Buffer): Buffer {
  if (zstdCompressSync === undefined) return zlib.gzipSync(content, { level: 1, chunkSize: OUTPUT_BYTES });
  const params = { [Number(ZSTD_c_compressionLevel)]: 3, [Number(ZSTD_c_checksumFlag)]: 1 };
  return zstdCompressSync(content, { chunkSize: OUTPUT_BYTES, params, pledgedSrcSize: content.length });
}

/**
 * Decompresses the frames of `compressFrame`, and passes the content to `write` in order.
 *
 * @param frames - In pieces. Their memory can be reused, because the stream waits for each piece of
 *   more than 16 KiB. Only the last piece can be smaller.
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_PACKED` if this release of Node has no zstd.
 */
export async function decompressFrames(
  compression: Compression,
  frames: Iterable<Buffer>,
  write: (content: Buffer) => void,
): Promise<void> {
  try {
    if (compression === 'zstd') {
      for (const content of unzstd(frames)) write(content);
      return;
    }
    await pipeline(frames, zlib.createGunzip({ chunkSize: OUTPUT_BYTES }), async (contents) => {
      for await (const content of contents as AsyncIterable<Buffer>) write(content);
    });
  } catch (error) {
    if (!/^(Z_|ZSTD_|ERR_BUFFER_TOO_LARGE)/.test(systemCodeOf(error) ?? '')) throw error;
    const message = `cannot decompress the copy: ${messageOf(error)}`;
    throw new AgentError('SNAPSHOT_DAMAGED', message, { cause: error });
  }
}

/** The streams of `node:zlib` silently ignore data after the first frame (tested with 24.21). */
function* unzstd(frames: Iterable<Buffer>): Generator<Buffer> {
  if (zstdDecompressSync === undefined) {
    const found = `Node ${process.version} cannot read the copy, which is packed with zstd`;
    throw new AgentError(
      'FILE_PACKED',
      `${found}. Use the Node of the packages, or run \`age -d -i KEY_FILE COPY | zstd -d > snapshot.db\``,
    );
  }
  const options = { chunkSize: OUTPUT_BYTES, maxOutputLength: FRAME_CONTENT_BYTES };
  let held: Buffer = Buffer.alloc(0);
  for (const piece of frames) {
    held = Buffer.concat([held, piece]);
    for (let size = frameSizeOf(held); size <= held.length; size = frameSizeOf(held)) {
      yield zstdDecompressSync(held.subarray(0, size), options);
      held = held.subarray(size);
    }
    if (held.length > MAX_FRAME_BYTES)
      throw new AgentError('SNAPSHOT_DAMAGED', 'a frame of the copy is too large');
  }
  if (held.length > 0) throw new AgentError('SNAPSHOT_DAMAGED', 'the last frame of the copy is incomplete');
}

/**
 * Returns the size of the first frame of zstd (RFC 8878, section 3.1.1), or infinity if the buffer
 * ends before its last block begins.
 */
function frameSizeOf(frames: Buffer): number {
  const descriptor = frames[4] ?? 0;
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const contentSizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >> 6] ?? 0;
  const dictionaryIdBytes = [0, 1, 2, 4][descriptor & 3] ?? 0;
  let position = 5 + (isSingleSegment ? 0 : 1) + dictionaryIdBytes + contentSizeBytes;
  for (let isLast = false; !isLast;) {
    if (position + 3 > frames.length) return Infinity;
    const header = frames.readUIntLE(position, 3);
    isLast = (header & 1) === 1;
    const isRepeatedByte = ((header >> 1) & 3) === 1;
    position += 3 + (isRepeatedByte ? 1 : header >> 3);
  }
  const hasChecksum = (descriptor & 4) !== 0;
  return position + (hasChecksum ? 4 : 0);
}
