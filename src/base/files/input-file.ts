import { open } from 'node:fs/promises';
import { formatBytes } from '../text/units.ts';

// Files that people write or name. It can be the wrong file, so each kind has a limit. docs/cli.md lists them.

/** A configuration, of the agent or of etcd, and an environment file. */
export const MAX_SETTINGS_BYTES = 256 << 10;
/** A password, credentials or secret keys. */
export const MAX_SECRET_BYTES = 64 << 10;
/** The list of all public CAs has less than 1 MiB. */
const MAX_PEM_BYTES = 4 << 20;

const CHUNK_BYTES = 64 << 10;
export const UTF8_MARK = Buffer.of(0xef, 0xbb, 0xbf);
const ENCODING_OF_MARK: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' };

/** Reads a file, a pipe or a device. Returns `undefined` as soon as it has more than `maxBytes`. */
export async function readUpTo(path: string, maxBytes: number): Promise<Buffer | undefined> {
  await using file = await open(path, 'r');
  const chunks: Buffer[] = [];
  for (let sizeBytes = 0; sizeBytes <= maxBytes;) {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(CHUNK_BYTES) });
    if (bytesRead === 0) return Buffer.concat(chunks);
    chunks.push(buffer.subarray(0, bytesRead));
    sizeBytes += bytesRead;
  }
  return undefined;
}

/** Throws the file system's error, or an error with the path and the limit. The caller adds the public code. */
export async function readInputFile(path: string, maxBytes: number): Promise<Buffer> {
  const bytes = await readUpTo(path, maxBytes);
  if (bytes === undefined) throw new Error(`${path} is larger than the limit of ${formatBytes(maxBytes)}`);
  return bytes;
}

/** Like `readInputFile`, with `decodeInput`. */
export async function readInputText(path: string, maxBytes: number): Promise<string> {
  return decodeInput(await readInputFile(path, maxBytes));
}

/** Reads certificates or a key in PEM. Throws like `readInputFile`. */
export async function readPemFile(path: string): Promise<Buffer> {
  return Buffer.from(await readInputText(path, MAX_PEM_BYTES));
}

/**
 * Returns the same text for each way in which editors save it: UTF-8 with or without a byte order mark, UTF-16 with one, and
 * lines that end with LF or CRLF.
 *
 * @param options - `fatal` throws for bytes that are no text.
 */
export function decodeInput(bytes: Buffer, { fatal = false }: { readonly fatal?: boolean } = {}): string {
  const encoding = ENCODING_OF_MARK[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  return new TextDecoder(encoding, { fatal }).decode(bytes).replaceAll('\r\n', '\n');
}

/** For content that need not be text. */
export function withoutByteOrderMark(bytes: Buffer): Buffer {
  return bytes.subarray(0, UTF8_MARK.length).equals(UTF8_MARK) ? bytes.subarray(UTF8_MARK.length) : bytes;
}
