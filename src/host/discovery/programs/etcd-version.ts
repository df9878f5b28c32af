import { AgentError } from '../../../base/errors/agent-error.ts';
import { lastLines } from '../../../base/processes/run-command.ts';
import { findVersion } from './etcd-release.ts';
import { programsIn } from './programs-in.ts';
import { runProgram } from './run-program.ts';

interface EtcdSearch {
  /** The configured binary. */
  readonly etcdPath?: string | undefined;
  /** Directories in the format of PATH, for the search without a configured binary. */
  readonly searchPath: string;
}

const VERSION_TIMEOUT_MS = 30_000;

/**
 * Reads the version of the etcd binary from `etcd --version`, for example `3.6.14`. Returns
 * `undefined` when no binary is configured and none is on PATH.
 *
 * @throws {AgentError} `COMMAND_NOT_FOUND`, `COMMAND_FAILED` or `PROGRAM_WRITABLE` when the binary does not run;
 *   `CANCELLED`.
 */
export async function etcdVersion(search: EtcdSearch, signal: AbortSignal): Promise<string | undefined> {
  const path = search.etcdPath ?? (await programsIn(search.searchPath, ['etcd']))[0];
  if (path === undefined) return undefined;
  const result = await runProgram(path, ['--version'], { signal, timeoutMs: VERSION_TIMEOUT_MS });
  const version = /^etcd Version:.*$/m.exec(result.stdout);
  const found = version === null ? undefined : findVersion(version[0]);
  if (found !== undefined) return found;
  throw new AgentError('COMMAND_FAILED', `${path} --version printed no version: ${lastLines(result)}`);
}
