import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { open } from 'node:fs/promises';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { UTF8_MARK, withoutByteOrderMark } from '../../base/files/input-file.ts';

/** The input of a proof. A proof is valid for one greeting between these two agents only. */
export interface Transcript {
  readonly dialler: string;
  readonly acceptor: string;
  readonly diallerNonce: string;
  readonly acceptorNonce: string;
}

const MIN_BYTES = 16;
const MAX_BYTES = 4096;
const READABLE_BY_OTHERS = 0o004;

/** Returns 32 random bytes in hex. */
export function newNonce(): string {
  return randomBytes(32).toString('hex');
}

/**
 * Returns the HMAC that shows that a side of the greeting knows the secret. The secret itself is
 * never sent. The HMAC includes the role, so that a side cannot return the proof of the other side.
 */
export function computeProof(secret: Buffer, role: 'dialler' | 'acceptor', transcript: Transcript): string {
  const { dialler, acceptor, diallerNonce, acceptorNonce } = transcript;
  const text = JSON.stringify(['lifeboat-mesh-1', role, dialler, acceptor, diallerNonce, acceptorNonce]);
  return createHmac('sha256', secret).update(text).digest('hex');
}

/** Compares two proofs in constant time. */
export function isSameProof(proof: string | undefined, expected: string): boolean {
  if (proof?.length !== expected.length) return false;
  return timingSafeEqual(Buffer.from(proof), Buffer.from(expected));
}

/**
 * Reads the shared secret, without a trailing newline. Each greeting reads the file, so a new
 * secret needs no restart.
 *
 * @throws {AgentError} `FILE_UNREADABLE`. `CONFIG_INVALID` if the secret is shorter than 16 bytes
 *   or longer than 4 KiB, or if every user of the host can read the file.
 */
export async function readSecret(path: string): Promise<Buffer> {
  const { bytes, mode } = await readWithMode(path);
  if ((mode & READABLE_BY_OTHERS) !== 0) {
    const found = (mode & 0o777).toString(8);
    throw new AgentError(
      'CONFIG_INVALID',
      `${path} has mode ${found}, so every user can read it. Change the mode to 600 or 640`,
    );
  }
  let end = bytes.length;
  while (end > 0 && (bytes[end - 1] === 0x0a || bytes[end - 1] === 0x0d)) end -= 1;
  if (end < MIN_BYTES || end > MAX_BYTES) {
    const found = end > MAX_BYTES ? `more than ${MAX_BYTES}` : String(end);
    throw new AgentError(
      'CONFIG_INVALID',
      `${path} contains ${found} bytes. A secret needs ${MIN_BYTES} to ${MAX_BYTES} bytes`,
    );
  }
  return bytes.subarray(0, end);
}

/**
 * Returns the keys that another agent can have for the same secret: its file can start with a byte
 * order mark or not. Each agent signs with the bytes of its file, because release 0.1.0 accepts no others.
 */
export function keysOf(secret: Buffer): Buffer[] {
  const bare = withoutByteOrderMark(secret);
  return [bare, Buffer.concat([UTF8_MARK, bare])];
}

async function readWithMode(path: string): Promise<{ bytes: Buffer; mode: number }> {
  try {
    await using file = await open(path, 'r');
    const { mode } = await file.stat();
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(MAX_BYTES + 3) });
    return { bytes: buffer.subarray(0, bytesRead), mode };
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot read the mesh secret: ${messageOf(cause)}`, { cause });
  }
}
