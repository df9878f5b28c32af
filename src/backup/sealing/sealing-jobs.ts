import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { createHash, type Hash } from 'node:crypto';
import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { AgentError, withFileSystemCode } from '../../base/errors/agent-error.ts';
import { atPathSync } from '../../base/errors/file-system-error.ts';
import { changedText } from '../../base/text/hash-mismatch.ts';
import { takeLowestPriority } from '../../base/threads/lowest-priority.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { isThrottled, type Throttle } from '../../base/threads/throttle.ts';
import type { CopyEncoding } from '../../formats/offsite/copy-manifest.ts';
import { makeHeader, type AgeHeader, MAX_HEADER_BYTES, openHeader } from './age-header.ts';
import { decryptPayload, ENCRYPTED_CHUNK_BYTES, encryptPayload, NONCE_BYTES } from './age-payload.ts';
import { COMPRESSION, compressFrames, decompressFrames, FRAME_CONTENT_BYTES } from './compression.ts';
import { HashedFile, type HashedBytes } from './hashed-file.ts';

export interface FileToSeal {
  readonly from: string;
  /** The expected content of `from`. */
  readonly content: HashedBytes;
  readonly to: string;
  /** Checked with `recipientProblem`. Without any, the file is compressed, but not encrypted. */
  readonly recipients: readonly string[];
  readonly throttle?: Throttle | undefined;
}

export interface SealedFile extends HashedBytes {
  readonly encoding: CopyEncoding;
}

export interface SealedToHash {
  readonly path: string;
  readonly sizeBytes: number;
}

export interface FileToOpen {
  readonly from: string;
  /** The expected content of `from`. */
  readonly sealed: SealedFile;
  readonly to: string;
  /** The expected content of `to`. */
  readonly content: HashedBytes;
  /** From `readIdentities`. */
  readonly identities: readonly string[];
}

export interface HeaderToOpen {
  readonly bytes: Uint8Array;
  readonly identities: readonly string[];
}

/** Read and hashed at once, also while the throttle is on. */
const SEAL_BLOCK_BYTES = 256 << 10;
/** Without these syncs, Linux writes the data of half a minute at once, and etcd waits for it. */
const THROTTLED_SYNC_BYTES = 8 << 20;

/** The jobs that run in worker threads. They block. `to` must not exist, and an incomplete file can remain there. */
export const SEALING_JOBS = {
  'seal-file': (file: FileToSeal, onBytes) => withCodes(sealFile(file, onBytes)),
  'make-header': makeHeader,
  'open-header': async ({ bytes, identities }: HeaderToOpen) =>
    (await openHeader(Buffer.from(bytes), identities)).fileKey,
  'hash-sealed': hashSealed,
  'open-sealed': (file: FileToOpen, onBytes) => withCodes(openSealed(file, onBytes)),
} as const satisfies Record<string, RunJob>;

async function sealFile(
  { from, content, to, recipients, throttle }: FileToSeal,
  onBytes: OnBytes,
): Promise<SealedFile> {
  const header = recipients.length === 0 ? undefined : await makeHeader(recipients);
  takeLowestPriority();
  // A file that a power failure damaged is made again.
  using target = new HashedFile(to, { isSynced: false });
  const hash = createHash('sha256');
  const blocks = readBlocks({ path: from, endByte: content.sizeBytes, blockBytes: SEAL_BLOCK_BYTES });
  const frames = compressFrames(hashed(blocks, hash, onBytes), throttle);
  const parts = header === undefined ? frames : encrypt(header, frames);
  for (const part of parts) {
    target.append(part);
    if (isThrottled(throttle)) target.syncAfter(THROTTLED_SYNC_BYTES);
  }
  const sha256 = hash.digest('hex');
  if (sha256 !== content.sha256) {
    const message = changedText(from, sha256, content.sha256);
    throw new AgentError('SNAPSHOT_HASH_MISMATCH', message);
  }
  return { ...target.finish(), encoding: recipients.length === 0 ? [COMPRESSION] : [COMPRESSION, 'age'] };
}

function* encrypt({ bytes, fileKey }: AgeHeader, frames: Iterable<Buffer>): Generator<Buffer> {
  yield bytes;
  yield* encryptPayload(fileKey, frames);
}

function hashSealed({ path, sizeBytes }: SealedToHash): string {
  takeLowestPriority();
  const hash = createHash('sha256');
  try {
    for (const block of readBlocks({ path, endByte: sizeBytes, blockBytes: SEAL_BLOCK_BYTES }))
      hash.update(block);
  } catch (error) {
    throw withFileSystemCode(error);
  }
  return hash.digest('hex');
}

async function openSealed(file: FileToOpen, onBytes: OnBytes): Promise<void> {
  const { from, sealed, to, content } = file;
  const { size } = statSync(from);
  if (size !== sealed.sizeBytes) {
    throw damaged(`the copy has ${size} bytes, expected ${sealed.sizeBytes}`);
  }
  const hash = createHash('sha256');
  using target = new HashedFile(to, { isSynced: true });
  await decompressFrames(sealed.encoding[0], await readFrames(file, hash, onBytes), (part) => {
    // The content could otherwise fill the disk.
    if (target.sizeBytes + part.length > content.sizeBytes) {
      throw damaged(`the content of the copy has more than the expected ${content.sizeBytes} bytes`);
    }
    target.append(part);
  });
  const sealedSha256 = hash.digest('hex');
  if (sealedSha256 !== sealed.sha256) {
    throw damaged(changedText('the copy', sealedSha256, sealed.sha256));
  }
  const found = target.finish();
  if (found.sha256 !== content.sha256) {
    throw damaged(changedText('the content', found.sha256, content.sha256));
  }
}

/** Returns the compressed content. Adds all bytes of the file to `hash`. */
async function readFrames(
  { from, sealed, identities }: FileToOpen,
  hash: Hash,
  onBytes: OnBytes,
): Promise<Iterable<Buffer>> {
  const { sizeBytes: endByte, encoding } = sealed;
  if (encoding.length === 1) {
    return hashed(readBlocks({ path: from, endByte, blockBytes: FRAME_CONTENT_BYTES }), hash, onBytes);
  }
  const [start = Buffer.alloc(0)] = readBlocks({
    path: from,
    endByte: Math.min(endByte, MAX_HEADER_BYTES),
    blockBytes: MAX_HEADER_BYTES,
  });
  const header = await openHeader(start, identities);
  const startByte = header.bytes.length + NONCE_BYTES;
  hash.update(start.subarray(0, startByte));
  const blockBytes = 16 * ENCRYPTED_CHUNK_BYTES;
  const blocks = hashed(readBlocks({ path: from, startByte, endByte, blockBytes }), hash, onBytes);
  return decryptPayload(header.fileKey, start.subarray(header.bytes.length, startByte), blocks);
}

function* hashed(blocks: Iterable<Buffer>, hash: Hash, onBytes: OnBytes): Generator<Buffer> {
  let readBytes = 0;
  for (const block of blocks) {
    hash.update(block);
    yield block;
    readBytes += block.length;
    onBytes(readBytes);
  }
}

function damaged(problem: string): AgentError {
  return new AgentError('SNAPSHOT_DAMAGED', problem);
}

async function withCodes<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw withFileSystemCode(error);
  }
}

interface BytesToRead {
  readonly path: string;
  readonly startByte?: number;
  /** Bytes after it are ignored. */
  readonly endByte: number;
  readonly blockBytes: number;
}

/**
 * Reads a part of a file in blocks of equal size. Only the last one can be smaller. Each is valid until
 * the next one. Blocks the thread.
 *
 * @throws {AgentError} `FILE_UNREADABLE` if the file is shorter. Throws the errors of the file system.
 */
function* readBlocks({ path, startByte = 0, endByte, blockBytes }: BytesToRead): Generator<Buffer> {
  const descriptor = openSync(path, 'r');
  const memory = Buffer.allocUnsafeSlow(Math.min(blockBytes, endByte - startByte));
  try {
    for (let position = startByte; position < endByte;) {
      const block = memory.subarray(0, endByte - position);
      for (let filledBytes = 0; filledBytes < block.length;) {
        const bytesRead = atPathSync(path, () =>
          readSync(descriptor, block, filledBytes, block.length - filledBytes, position),
        );
        if (bytesRead === 0) {
          throw new AgentError('FILE_UNREADABLE', `${path} has ${position} bytes, expected ${endByte}`);
        }
        filledBytes += bytesRead;
        position += bytesRead;
      }
      yield block;
    }
  } finally {
    closeSync(descriptor);
  }
}
