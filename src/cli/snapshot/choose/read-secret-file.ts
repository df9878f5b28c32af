import { open } from 'node:fs/promises';
import { resolve } from 'node:path';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { decodeInput, MAX_SECRET_BYTES } from '../../../base/files/input-file.ts';
import { formatBytes } from '../../../base/text/units.ts';
import type { Session } from '../../session.ts';

/**
 * Reads a small file with keys for the agent, which needs no right to read it.
 *
 * @param path - `-` for standard input.
 * @throws {AgentError} `FILE_UNREADABLE`
 */
export async function readSecretFile(session: Session, path: string): Promise<string> {
  const { terminal, workingDirectory } = session.surroundings;
  if (path === '-') return await readSome(terminal.stdin);
  const absolute = resolve(workingDirectory, path);
  try {
    await using file = await open(absolute);
    return await readSome(file.createReadStream({ autoClose: false }));
  } catch (cause) {
    if (cause instanceof AgentError) throw cause;
    throw new AgentError('FILE_UNREADABLE', `cannot read ${absolute}: ${messageOf(cause)}`, { cause });
  }
}

async function readSome(stream: AsyncIterable<Buffer | string>): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of stream) {
    bytes = Buffer.concat([bytes, Buffer.from(chunk)]);
    if (bytes.length > MAX_SECRET_BYTES)
      throw new AgentError(
        'FILE_UNREADABLE',
        `the file with keys is too large: the limit is ${formatBytes(MAX_SECRET_BYTES)}`,
      );
  }
  return decodeInput(bytes);
}
