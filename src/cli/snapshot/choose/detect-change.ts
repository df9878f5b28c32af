import { statSync } from 'node:fs';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { fileFingerprint } from '../../../base/files/file-fingerprint.ts';

/**
 * Detects that a file is the database of a running member: such a file changes while a command
 * reads it, so that the command would mix several states. A file that retention removes meanwhile
 * is fine: it stays readable while it is open.
 *
 * @returns A check to call after reading. It throws `COPY_TORN` if the file changed since this
 *   call.
 */
export function detectChange(path: string): () => void {
  const before = fingerprintIfPresent(path);
  return () => {
    const after = fingerprintIfPresent(path);
    if (after === undefined || after === before) return;
    throw new AgentError(
      'COPY_TORN',
      `${path} changed while it was read. It is probably the database of a running member: use a snapshot instead`,
      { details: { path } },
    );
  };
}

function fingerprintIfPresent(path: string): string | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stats && fileFingerprint(stats);
}
