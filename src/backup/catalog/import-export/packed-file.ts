import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { shellWord } from '../../../base/text/shell-word.ts';

/** A format in which other tools store snapshots. */
interface Packing {
  readonly name: string;
  /** The first bytes of the file, in hex. */
  readonly magic: string;
  /** Where they are, if not at the start. */
  readonly atByte?: number;
  /** The program and its arguments. */
  readonly unpack: string;
  /** True if the program writes one file to standard output, instead of files with their own names. */
  readonly toStdout: boolean;
}

/** No database begins like this: its first 8 bytes are 0. */
const PACKINGS = [
  { name: 'gzip', magic: '1f8b', unpack: 'gzip -dc', toStdout: true },
  { name: 'zstd', magic: '28b52ffd', unpack: 'zstd -dc', toStdout: true },
  { name: 'xz', magic: 'fd377a585a00', unpack: 'xz -dc', toStdout: true },
  { name: 'bzip2', magic: '425a68', unpack: 'bzip2 -dc', toStdout: true },
  { name: 'lz4', magic: '04224d18', unpack: 'lz4 -dc', toStdout: true },
  { name: 'zip', magic: '504b0304', unpack: 'unzip', toStdout: false },
  { name: '7z', magic: '377abcaf271c', unpack: '7z x', toStdout: false },
  { name: 'tar', magic: '7573746172', atByte: 257, unpack: 'tar -xf', toStdout: false },
] as const satisfies readonly Packing[];

export type PackingName = (typeof PACKINGS)[number]['name'];

const HEAD_BYTES = 512;

/**
 * Recognises a packed file by its content, because its name can be wrong. Returns `undefined` for
 * any other file.
 *
 * @param path - A regular file.
 */
export async function packingOf(path: string): Promise<PackingName | undefined> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0);
  const head = buffer.subarray(0, bytesRead).toString('hex');
  return PACKINGS.find((packing: Packing) => head.startsWith(packing.magic, 2 * (packing.atByte ?? 0)))?.name;
}

/** Returns the `FILE_PACKED` error, whose message contains the command that unpacks the file. */
export function packedError(path: string, packing: PackingName): AgentError {
  const known: Packing | undefined = PACKINGS.find(({ name }) => name === packing);
  const command = `${known?.unpack ?? ''} ${shellWord(path)}${known?.toStdout === true ? ' > snapshot.db' : ''}`;
  return new AgentError('FILE_PACKED', `${path} is packed with ${packing}. Unpack it: \`${command}\``, {
    details: { path, packing },
  });
}

/** @throws {AgentError} `FILE_PACKED` if the file is packed. */
export async function requireUnpacked(path: string): Promise<void> {
  const packing = await packingOf(path);
  if (packing !== undefined) throw packedError(path, packing);
}
