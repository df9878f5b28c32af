import { resolve } from 'node:path';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { parseKit, type Kit } from '../../host/config/offsite/parse-kit.ts';
import type { Session } from '../session.ts';

/**
 * Reads a recovery file of this or an earlier release.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, `CONFIG_INVALID`, `FORMAT_TOO_NEW`.
 */
export async function readKit({ surroundings }: Session, file: string): Promise<Kit> {
  const path = resolve(surroundings.workingDirectory, file);
  const text = await readInputText(path, MAX_SETTINGS_BYTES).catch((cause: unknown) => {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  });
  return parseKit(text, path);
}
