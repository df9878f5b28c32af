import { access } from 'node:fs/promises';
import { dirname, isAbsolute } from 'node:path';
import { lookAt } from '../disks/directory-access.ts';
import { AgentError, asAgentError } from '../errors/agent-error.ts';
import type { ErrorCode } from '../errors/error-codes.ts';
import { lastLines, runCommand } from './run-command.ts';

/** An operator's command that runs after an event, for example to copy a snapshot or restart clients. */
export interface HookCommand {
  /** A program and its arguments; no shell. */
  readonly command: readonly string[];
  readonly timeoutMs: number;
  /** See `CommandOptions`. */
  readonly outputExtendsTimeout?: boolean;
}

export type HookOutcome =
  { readonly ok: true; readonly durationMs: number } | { readonly ok: false; readonly error: AgentError };

/** Variables of systemd for the agent. A hook must not get them, because it could send notifications for the agent. */
const NOT_FOR_HOOKS = { NOTIFY_SOCKET: undefined, WATCHDOG_PID: undefined, WATCHDOG_USEC: undefined };

/**
 * Runs the command with facts in its environment. Never throws: a failure, an aborted signal and a timeout are results with
 * `failureCode`.
 */
export async function runHook(
  { command, ...limit }: HookCommand,
  facts: Readonly<Record<string, string>>,
  failureCode: ErrorCode,
  signal: AbortSignal,
): Promise<HookOutcome> {
  const [file = '', ...args] = command;
  const failed = (message: string, cause?: AgentError): HookOutcome => ({
    ok: false,
    error: new AgentError(failureCode, message, cause === undefined ? {} : { cause }),
  });
  try {
    // Node waits for the start of a program. On a dead file server, that would stop the whole agent.
    if (isAbsolute(file)) await lookAt(dirname(file), () => access(file).catch(() => undefined));
    const result = await runCommand(file, args, { signal, ...limit, env: { ...NOT_FOR_HOOKS, ...facts } });
    if (result.exitStatus === 0) return { ok: true, durationMs: result.durationMs };
    return failed(`${file} ended with exit status ${result.exitStatus}: ${lastLines(result)}`);
  } catch (thrown) {
    const error = asAgentError(thrown, failureCode);
    // The hint of `failureCode` does not help with a directory that hangs.
    return failed('path' in error.details ? `${error.message}. ${error.hint}` : error.message, error);
  }
}
