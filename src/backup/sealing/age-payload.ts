import {
  createCipheriv,
  createDecipheriv,
  createSecretKey,
  hkdfSync,
  randomBytes,
  type KeyObject,
} from 'node:crypto';
import { AgentError } from '../../base/errors/agent-error.ts';

// The payload of the age format (age-encryption.org/v1). `node:crypto` needs a quarter of the CPU time that the package
// `age-encryption` needs for it.

const ALGORITHM = 'chacha20-poly1305';
const CHUNK_BYTES = 64 << 10;
const TAG_BYTES = 16;
export const ENCRYPTED_CHUNK_BYTES = CHUNK_BYTES + TAG_BYTES;
/** The payload begins with a random number of this size. */
export const NONCE_BYTES = 16;

/** Yields the payload for the content, in small parts. */
export function* encryptPayload(fileKey: Uint8Array, content: Iterable<Buffer>): Generator<Buffer> {
  const nonce = randomBytes(NONCE_BYTES);
  yield nonce;
  const key = payloadKey(fileKey, nonce);
  let chunkCount = 0;
  // Can be the last chunk, which is encrypted in another way.
  let held: Buffer = Buffer.alloc(0);
  for (const piece of content) {
    const all = Buffer.concat([held, piece]);
    let position = 0;
    for (; all.length - position > CHUNK_BYTES; position += CHUNK_BYTES) {
      const chunk = all.subarray(position, position + CHUNK_BYTES);
      yield* encrypt(key, ivOf(chunkCount, false), chunk);
      chunkCount += 1;
    }
    held = Buffer.from(all.subarray(position));
  }
  yield* encrypt(key, ivOf(chunkCount, true), held);
}

function encrypt(key: KeyObject, iv: Buffer, chunk: Buffer): [Buffer, Buffer] {
  const cipher = createCipheriv(ALGORITHM, key, iv, { authTagLength: TAG_BYTES });
  const encrypted = cipher.update(chunk);
  cipher.final();
  return [encrypted, cipher.getAuthTag()];
}

/**
 * Decrypts and authenticates a payload.
 *
 * @param blocks - The payload after the nonce. Each block but the last has whole chunks.
 * @throws {AgentError} `SNAPSHOT_DAMAGED` at the first chunk that was changed, or that is not in its place.
 */
export function* decryptPayload(
  fileKey: Uint8Array,
  nonce: Uint8Array,
  blocks: Iterable<Buffer>,
): Generator<Buffer> {
  const key = payloadKey(fileKey, nonce);
  let chunkCount = 0;
  let hasEnded = false;
  for (const block of blocks) {
    const parts: Buffer[] = [];
    for (let position = 0; position < block.length; position += ENCRYPTED_CHUNK_BYTES) {
      const chunk = block.subarray(position, position + ENCRYPTED_CHUNK_BYTES);
      if (hasEnded) throw damaged('it continues after its end');
      let content = decrypt(key, ivOf(chunkCount, false), chunk);
      if (content === undefined) {
        content = decrypt(key, ivOf(chunkCount, true), chunk);
        hasEnded = true;
      }
      if (content === undefined) throw damaged(`part ${chunkCount + 1} was changed or cut off`);
      parts.push(content);
      chunkCount += 1;
    }
    yield Buffer.concat(parts);
  }
  if (!hasEnded) throw damaged('its end is missing');
}

function decrypt(key: KeyObject, iv: Buffer, chunk: Buffer): Buffer | undefined {
  if (chunk.length < TAG_BYTES) return undefined;
  const decipher = createDecipheriv(ALGORITHM, key, iv, { authTagLength: TAG_BYTES });
  decipher.setAuthTag(chunk.subarray(-TAG_BYTES));
  const content = decipher.update(chunk.subarray(0, -TAG_BYTES));
  try {
    decipher.final();
    return content;
  } catch {
    return undefined;
  }
}

function payloadKey(fileKey: Uint8Array, nonce: Uint8Array): KeyObject {
  return createSecretKey(Buffer.from(hkdfSync('sha256', fileKey, nonce, 'payload', 32)));
}

/** The number of the chunk, and whether it is the last one. So chunks cannot be moved, added or cut off. */
function ivOf(chunkIndex: number, isLast: boolean): Buffer {
  const iv = Buffer.alloc(12);
  iv.writeUIntBE(chunkIndex, 5, 6);
  iv[11] = isLast ? 1 : 0;
  return iv;
}

function damaged(problem: string): AgentError {
  return new AgentError('SNAPSHOT_DAMAGED', `the encrypted copy is damaged: ${problem}`);
}
