import { AgentError, messageOf, systemCodeOf } from '../errors/agent-error.ts';
import type { ErrorCode } from '../errors/error-codes.ts';

/** An error as plain values, because classes are lost between threads. */
export interface PackedError {
  readonly message: string;
  /** Set for an `AgentError`. */
  readonly agent?: { readonly code: ErrorCode; readonly details: AgentError['details'] };
  /** `EIO`, `ENOSPC`, … for an error of the operating system. */
  readonly systemCode?: string;
  /** The path of an error of the file system. */
  readonly path?: string;
  readonly stack?: string;
  readonly cause?: PackedError;
}

/** Limits the chain of causes, which can be circular. */
const MAX_CAUSE_DEPTH = 8;

export function packError(thrown: unknown, depth = 0): PackedError {
  const message = messageOf(thrown);
  if (!(thrown instanceof Error)) return { message };
  const hasCause = thrown.cause !== undefined && depth < MAX_CAUSE_DEPTH;
  return {
    message,
    ...(thrown instanceof AgentError
      ? { agent: { code: thrown.code, details: thrown.details } }
      : systemFactsOf(thrown)),
    ...(thrown.stack === undefined ? {} : { stack: thrown.stack }),
    ...(hasCause ? { cause: packError(thrown.cause, depth + 1) } : {}),
  };
}

function systemFactsOf(thrown: Error): Pick<PackedError, 'systemCode' | 'path'> {
  const systemCode = systemCodeOf(thrown);
  if (systemCode === undefined) return {};
  return 'path' in thrown && typeof thrown.path === 'string'
    ? { systemCode, path: thrown.path }
    : { systemCode };
}

/** Restores a packed error: an `AgentError`, or a plain error with the code of the operating system. */
export function unpackError(packed: PackedError): Error {
  const { message, agent, systemCode, path, stack } = packed;
  const cause = packed.cause === undefined ? undefined : unpackError(packed.cause);
  const options = cause === undefined ? {} : { cause };
  const error =
    agent === undefined
      ? new Error(message, options)
      : new AgentError(agent.code, message, { ...options, details: agent.details });
  if (stack !== undefined) error.stack = stack;
  if (systemCode !== undefined) Object.assign(error, { code: systemCode });
  return path === undefined ? error : Object.assign(error, { path });
}
