import { resolve } from 'node:path/posix';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import { configFileOf, type EtcdLaunch } from './launch.ts';

interface EtcdConfigFile {
  readonly path: string;
  readonly content: unknown;
}

/**
 * Reads the configuration file that a command gives to etcd. Returns `undefined` if etcd uses flags and variables.
 *
 * @param parse - Parses the text of the file at `path`.
 * @throws {AgentError} `FILE_UNREADABLE`, and the errors of `parse`.
 */
export async function readConfigFile(
  launch: EtcdLaunch,
  parse: (text: string, path: string) => unknown,
): Promise<EtcdConfigFile | undefined> {
  const named = configFileOf(launch);
  if (named === undefined) return undefined;
  const path = resolve(launch.workingDirectory ?? '/', named);
  return { path, content: parse(await readText(path), path) };
}

async function readText(path: string): Promise<string> {
  try {
    return await readInputText(path, MAX_SETTINGS_BYTES);
  } catch (cause) {
    throw new AgentError(
      'FILE_UNREADABLE',
      `cannot read the configuration file of etcd: ${messageOf(cause)}`,
      { cause },
    );
  }
}
