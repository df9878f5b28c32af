import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';

/** Returns the error for invalid content at `offset` of a segment. */
export function damagedWal(segmentPath: string, offset: number, found: string): AgentError {
  return new AgentError('WAL_DAMAGED', `${segmentPath} is damaged at byte ${offset}: ${found}`, {
    details: { path: segmentPath, offset },
  });
}

/** Returns the error for a file or directory that the operating system cannot read. */
export function unreadableWal(path: string, cause: unknown): AgentError {
  return new AgentError('WAL_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
}

/** Reports whether an error only says that there is no log: no directory, or no segment in it. */
export function isMissingWal(error: unknown): boolean {
  if (!(error instanceof AgentError) || error.code !== 'WAL_UNREADABLE') return false;
  return error.cause === undefined || systemCodeOf(error.cause) === 'ENOENT';
}
