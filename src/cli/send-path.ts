import { createReadStream, fstatSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { isOutOfReach, openGiven, unreadablePath } from '../backup/catalog/import-export/open-given.ts';
import { AgentError, asAgentError } from '../base/errors/agent-error.ts';
import type { GivenFile } from '../formats/snapshot/sent-file.ts';
import type { Session } from './session.ts';

const STANDARD_INPUT = '/dev/stdin';

export function isStandardInput(typed: string | undefined): boolean {
  return typed === '-' || typed === STANDARD_INPUT;
}

/** Makes a path absolute, because the agent has another working directory. */
export function pathForAgent(typed: string, workingDirectory: string): string {
  return isStandardInput(typed) ? STANDARD_INPUT : resolve(workingDirectory, typed);
}

/**
 * Opens a path with the rights of the operator, and calls the agent with its bytes. The agent's unit
 * hides home directories and /tmp from it. If the operator cannot open the path, or the agent takes no
 * bytes, calls it without them: the agent then opens the path.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, `USAGE`, and the errors of `call`.
 */
export async function sendPath<T>(
  session: Session,
  path: string,
  call: (given: GivenFile | undefined) => Promise<T>,
): Promise<T> {
  const given = await open(session, path);
  try {
    return await call(given);
  } catch (error) {
    const isPlainFile = given?.file.sizeBytes !== undefined && given.file.segments === undefined;
    if (!isPlainFile || asAgentError(error).code !== 'METHOD_UNKNOWN') throw error;
    return await call(undefined);
  }
}

async function open({ surroundings }: Session, path: string): Promise<GivenFile | undefined> {
  if (path === STANDARD_INPUT) return openStandardInput(surroundings.terminal.stdin);
  // For example `<(xz -dc FILE)` of a shell.
  if ((await stat(path).catch(() => undefined))?.isFIFO() === true)
    return { file: {}, bytes: read(path, () => createReadStream(path)) };
  try {
    return await openGiven(path, surroundings.stdoutGone);
  } catch (error) {
    if (isOutOfReach(error)) return undefined;
    throw error;
  }
}

function openStandardInput(stdin: Session['surroundings']['terminal']['stdin']): GivenFile {
  if (stdin.isTTY === true)
    throw new AgentError('USAGE', '- reads the file from standard input, but that is a terminal');
  const found = stdin.fd === undefined ? undefined : fstatSync(stdin.fd);
  const file = found?.isFile() === true ? { modifiedMs: Math.max(0, found.mtimeMs) } : {};
  return { file, bytes: read(STANDARD_INPUT, () => stdin) };
}

async function* read(path: string, openStream: () => AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  try {
    yield* openStream();
  } catch (cause) {
    throw unreadablePath(path, cause);
  }
}
