import { basename } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { AgentError } from '../../base/errors/agent-error.ts';
import { runCommand } from '../../base/processes/run-command.ts';

/** Checks that a program exists and is executable. @throws {AgentError} `SUPERVISOR_FAILED` */
export async function requireProgram(command: readonly string[], signal: AbortSignal): Promise<void> {
  const [program = ''] = command;
  const lookUp = ['-c', 'command -v -- "$1" && { [ ! -e "$1" ] || [ -x "$1" ]; }', 'sh', program];
  const { exitStatus } = await runCommand('sh', lookUp, { signal, timeoutMs: 10_000 });
  if (exitStatus === 0) return;
  throw new AgentError(
    'SUPERVISOR_FAILED',
    program === '' ? 'the command is empty' : `${program} was not found or is not executable`,
  );
}

/**
 * Checks that a script or wrapper was tried before etcd is stopped: it must have started the running
 * etcd. The flags of a direct etcd command are compared with the configuration instead.
 *
 * @param tried - The command that started the running etcd, if it is known.
 * @throws {AgentError} `SUPERVISOR_FAILED`
 */
export function requireTriedCommand(tried: readonly string[] | undefined, command: readonly string[]): void {
  // `env NAME=VALUE etcd …` runs etcd directly, too.
  const program = command.find((word) => basename(word) !== 'env' && !/^(-|\w+=)/.test(word)) ?? '';
  if (tried === undefined || basename(program) === 'etcd' || isDeepStrictEqual(tried, command)) return;
  throw new AgentError(
    'SUPERVISOR_FAILED',
    `supervisor.command is "${command.join(' ')}", but "${tried.join(' ')}" started the running etcd. Restart etcd to check that the new command works`,
  );
}
