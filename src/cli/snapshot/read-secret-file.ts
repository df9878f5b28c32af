import { open } from 'node:fs/promises';
import { resolve } from 'node:path';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import type { Session } from '../session.ts';

/** Files with keys are much smaller. */
const MAX_BYTES = 64 << 10;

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
  let text = '';
  for await (const chunk of stream) {
    text += chunk.toString();
    if (text.length > MAX_BYTES) throw new AgentError('FILE_UNREADABLE', 'the file with keys is too large');
  }
  return text;
}
