import { hostname } from 'node:os';
import type { ErrorCode } from './error-codes.ts';

interface Explanation {
  readonly code: ErrorCode;
  readonly found: string;
}

const NO_SPACE = { code: 'NO_SPACE', found: 'the file system is full' } as const;
const FORBIDDEN = { code: 'PATH_FORBIDDEN', found: 'the agent has no permission' } as const;
const MISSING = { code: 'FILE_UNREADABLE', found: 'the path does not exist' } as const;
const DISK_FAILED = { code: 'DISK_FAILED', found: 'the disk reports an error' } as const;
const GONE = { code: 'DIRECTORY_UNRESPONSIVE', found: 'the file server does not serve the path' } as const;
const UNSUPPORTED = {
  code: 'FILE_SYSTEM_UNSUITABLE',
  found: 'the file system does not support this operation',
} as const;

/** Errors of the operating system that have a cause outside of this program. */
const EXPLANATIONS: Readonly<Record<string, Explanation>> = {
  ENOSPC: NO_SPACE,
  EDQUOT: { code: 'NO_SPACE', found: 'the disk quota of the user is used up' },
  EROFS: { code: 'FILE_SYSTEM_READ_ONLY', found: 'the file system is read-only' },
  EACCES: FORBIDDEN,
  EPERM: FORBIDDEN,
  ENOENT: MISSING,
  ENOTDIR: { code: 'FILE_UNREADABLE', found: 'a part of the path is not a directory' },
  EISDIR: { code: 'FILE_UNREADABLE', found: 'the path is a directory' },
  ELOOP: { code: 'FILE_UNREADABLE', found: 'the path has too many symbolic links' },
  EIO: DISK_FAILED,
  EUCLEAN: DISK_FAILED,
  ENODEV: DISK_FAILED,
  ESTALE: GONE,
  ENOTCONN: GONE,
  EHOSTDOWN: GONE,
  ETIMEDOUT: GONE,
  EINVAL: UNSUPPORTED,
  ENOTSUP: UNSUPPORTED,
  EOPNOTSUPP: UNSUPPORTED,
  ENOSYS: UNSUPPORTED,
};

/**
 * Returns the error code and a message with the path and the host. Returns `undefined` for any
 * other error, and if the path is unknown: see `atPath`.
 */
export function explainFileSystemError(
  thrown: unknown,
): { readonly code: ErrorCode; readonly message: string; readonly path: string } | undefined {
  if (!(thrown instanceof Error) || !('code' in thrown) || !('path' in thrown)) return undefined;
  const { code: systemCode, path } = thrown;
  // A program that cannot be started also has a path.
  if ('syscall' in thrown && String(thrown.syscall).startsWith('spawn')) return undefined;
  if (typeof systemCode !== 'string' || typeof path !== 'string') return undefined;
  const explanation = EXPLANATIONS[systemCode];
  if (explanation === undefined) return undefined;
  const { code, found } = explanation;
  return { code, message: `${path} on ${hostname()}: ${found} (${thrown.message})`, path };
}

/** Runs work on an open file, and adds the path of the file to its errors. Node does not know it there. */
export async function atPath<T>(path: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw withPath(error, path);
  }
}

/** `atPath` for blocking calls. */
export function atPathSync<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw withPath(error, path);
  }
}

/** Adds the path to an error of a system call that has none. Returns the error. */
function withPath(error: unknown, path: string): unknown {
  const lacksPath = error instanceof Error && 'syscall' in error && !('path' in error);
  return lacksPath ? Object.assign(error, { path }) : error;
}
