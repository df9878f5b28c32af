import { resolve } from 'node:path';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import { decodeInput, MAX_SECRET_BYTES, readInputText } from '../../base/files/input-file.ts';
import type { Session } from '../session.ts';
import { askForSecret } from '../terminal/confirm.ts';

/**
 * Reads the token of `lifeboat join` from a file, a prompt or the standard input.
 *
 * @throws {AgentError} `USAGE` without a token; `FILE_UNREADABLE`; `CANCELLED`.
 */
export async function readToken(session: Session, file: string | undefined): Promise<string> {
  const text = file === undefined || file === '-' ? await fromInput(session) : await fromFile(session, file);
  // People also copy the word in front of it.
  const token = text.trim().replace(/^token:\s*/i, '');
  if (token !== '') return token;
  throw new AgentError(
    'USAGE',
    `${file ?? 'the input'} has no token. Give it at the prompt, on standard input, or with --token-file`,
  );
}

async function fromFile({ surroundings }: Session, file: string): Promise<string> {
  return await readInputText(resolve(surroundings.workingDirectory, file), MAX_SECRET_BYTES).catch(
    (cause: unknown) => {
      throw new AgentError('FILE_UNREADABLE', `--token-file: ${messageOf(cause)}`, { cause });
    },
  );
}

async function fromInput(session: Session): Promise<string> {
  const { stdin } = session.surroundings.terminal;
  if (stdin.isTTY === true) return await askForSecret(session, 'Paste the token:');
  let bytes = Buffer.alloc(0);
  for await (const chunk of stdin as AsyncIterable<Buffer>) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > MAX_SECRET_BYTES) throw new AgentError('USAGE', 'the input is too long for a token');
  }
  return decodeInput(bytes);
}
