import { dirname } from 'node:path';
import { shellWord } from '../text/shell-word.ts';
import { explainConnectionText, isOpenSslCode } from './connection-failure.ts';
import { ERROR_CODES, type ErrorCode } from './error-codes.ts';
import { explainFileSystemError } from './file-system-error.ts';

interface AgentErrorOptions {
  readonly cause?: unknown;
  /** Facts for programs. Plain values only, because peers and JSON output receive them. */
  readonly details?: Readonly<Record<string, string | number | boolean | readonly string[]>>;
}

/** The only error class that exported functions throw on purpose. `message` states what was found, with values. */
export class AgentError extends Error {
  override readonly name = 'AgentError';
  readonly code: ErrorCode;
  readonly details: NonNullable<AgentErrorOptions['details']>;

  constructor(code: ErrorCode, message: string, options: AgentErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.details = options.details ?? {};
  }

  /** True if the same call can succeed later without any change by the operator. */
  get retryable(): boolean {
    return ERROR_CODES[this.code].retryable;
  }

  /** The next action for the operator. Its commands contain the path of the error, if there is one. */
  get hint(): string {
    const { hint } = ERROR_CODES[this.code];
    const { path } = this.details;
    return typeof path === 'string' ? hint.replaceAll(/\bPATH\b/g, () => shellWord(path)) : hint;
  }
}

/**
 * Returns an `AgentError` unchanged, and wraps any other thrown value in one. An error of the file
 * system gets its own code, with the path and the host. Others get this code and keep their message.
 */
export function asAgentError(thrown: unknown, code: ErrorCode = 'INTERNAL'): AgentError {
  const explained = withFileSystemCode(thrown);
  if (explained instanceof AgentError) return explained;
  return new AgentError(code, messageOf(thrown), { cause: thrown });
}

/** Converts an error of the file system to an `AgentError`. Returns any other value unchanged. */
export function withFileSystemCode(thrown: unknown): unknown {
  const explained = thrown instanceof AgentError ? undefined : explainFileSystemError(thrown);
  if (explained === undefined) return thrown;
  const { code, message, path } = explained;
  // The file itself may be missing, and the hints contain commands that need an existing path.
  const isAboutDisk = code === 'NO_SPACE' || code === 'FILE_SYSTEM_READ_ONLY';
  return new AgentError(code, message, {
    cause: thrown,
    details: { path: isAboutDisk ? dirname(path) : path },
  });
}

/** Returns the message of any thrown value. Puts an error of OpenSSL into plain words. */
export function messageOf(thrown: unknown): string {
  if (!(thrown instanceof Error)) return String(thrown);
  return isOpenSslCode(systemCodeOf(thrown)) ? explainConnectionText(thrown.message) : thrown.message;
}

/** Returns the error name of the operating system (`ENOENT`, `ENOSPC`, …), if the thrown value has one. */
export function systemCodeOf(thrown: unknown): string | undefined {
  if (!(thrown instanceof Error) || !('code' in thrown)) return undefined;
  return typeof thrown.code === 'string' ? thrown.code : undefined;
}

/** Throws an error of the file system again, unless it says that the disk is full. */
export function ignoreFullDisk(error: unknown): void {
  if (!['ENOSPC', 'EDQUOT'].includes(systemCodeOf(error) ?? '')) throw error;
}
