import { pipeline } from 'node:stream/promises';
import * as zlib from 'node:zlib';
import { Gzip, ZstdCompress } from 'minizlib';
import { AgentError, messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { computeSteps, isThrottled, type Throttle } from '../../base/threads/throttle.ts';
import type { Compression } from '../../formats/offsite/copy-manifest.ts';

/** Node has zstd since 22.15. */
interface ZstdFunctions {
  zstdDecompressSync(frame: Uint8Array, options: { chunkSize: number; maxOutputLength: number }): Buffer;
}

type ZstdConstant = 'ZSTD_c_compressionLevel' | 'ZSTD_c_checksumFlag' | 'ZSTD_e_end';

const { zstdDecompressSync } = zlib as Partial<ZstdFunctions>;
const constants = zlib.constants as unknown as Record<ZstdConstant, number>;

/** The best compression that this release of Node has. */
export const COMPRESSION: Compression = zstdDecompressSync === undefined ? 'gzip' : 'zstd';

/** The most content of a frame. The file is then about 1 % larger than with a single frame. */
export const FRAME_CONTENT_BYTES = 4 << 20;
/** Content that cannot be compressed becomes slightly larger. */
const MAX_FRAME_BYTES = FRAME_CONTENT_BYTES + (64 << 10);
const OUTPUT_BYTES = 1 << 20;
const EMPTY = Buffer.alloc(0);

/**
 * Compresses content with zstd, in frames of `FRAME_CONTENT_BYTES`, or with gzip.
 *
 * Blocks, so that the work has the low priority of the worker thread. The streams of `node:zlib` use
 * threads with the priority of the agent, and would slow down etcd.
 *
 * @param blocks - Of equal size, except for the last one. The size divides `FRAME_CONTENT_BYTES`.
 */
export function* compressFrames(blocks: Iterable<Buffer>, throttle: Throttle | undefined): Generator<Buffer> {
  // One stream for all frames: Node frees a closed stream only when the thread no longer blocks.
  const stream = openStream();
  let position = 0;
  for (const block of blocks) {
    for (const step of computeSteps(block, throttle)) {
      if (stream instanceof ZstdCompress) flushBeforeStep(stream, position, throttle);
      stream.write(step);
      position += step.length;
      yield stream.read() ?? EMPTY;
    }
  }
  yield stream.end().read() ?? EMPTY;
}

function openStream(): Gzip | ZstdCompress {
  const params = { [constants.ZSTD_c_compressionLevel]: 3, [constants.ZSTD_c_checksumFlag]: 1 };
  // minizlib passes all options to `node:zlib`, but its types have only some of them.
  const zstd = { level: 3, chunkSize: 128 << 10, params };
  const stream = COMPRESSION === 'zstd' ? new ZstdCompress(zstd) : new Gzip({ level: 1 });
  // Called inside of `write`, so that the error is thrown there.
  return stream.on('error', (error) => {
    throw error;
  });
}

function flushBeforeStep(stream: ZstdCompress, position: number, throttle: Throttle | undefined): void {
  if (position === 0) return;
  if (position % FRAME_CONTENT_BYTES === 0) stream.flush(constants.ZSTD_e_end);
  // Otherwise zstd collects 128 KiB, and compresses them at once.
  else if (isThrottled(throttle)) stream.flush();
}

/**
 * Decompresses the frames of `compressFrames`, and passes the content to `write` in order.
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
