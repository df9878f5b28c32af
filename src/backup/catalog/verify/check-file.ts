import { AgentError } from '../../../base/errors/agent-error.ts';
import { trailerText } from '../../../base/text/hash-mismatch.ts';
import { checkStructure, type SoundKeyspace } from './check-structure.ts';
import type { TrailerCheck } from './trailer-hash.ts';
import type { FileVerification } from './verifier.ts';

/** bbolt's page sizes are multiples of this. Only a trailer adds a remainder. */
const PAGE_DIVISOR = 512;

export type FileCheck = { readonly keyspace: SoundKeyspace } | { readonly refusal: AgentError };

/**
 * Evaluates the verification of a file that has no manifest.
 *
 * @returns One error with all problems: `SNAPSHOT_NOT_A_DATABASE`, `SNAPSHOT_TRUNCATED`,
 *   `SNAPSHOT_HASH_MISMATCH` or `SNAPSHOT_DAMAGED`.
 */
export function checkFile({ bytes, keyspace }: FileVerification): FileCheck {
  const structure = checkStructure(keyspace);
  const bytesRefusal = checkBytes(bytes);
  if (!(structure instanceof AgentError)) {
    return bytesRefusal === undefined ? { keyspace: structure } : { refusal: bytesRefusal };
  }
  if (bytesRefusal === undefined || structure.code === 'SNAPSHOT_NOT_A_DATABASE') {
    return { refusal: structure };
  }
  const { details, message } = structure;
  return { refusal: new AgentError(bytesRefusal.code, `${bytesRefusal.message}; ${message}`, { details }) };
}

function checkBytes(found: TrailerCheck): AgentError | undefined {
  if (found.hasTrailerSize && !found.trailerFits) {
    return new AgentError('SNAPSHOT_HASH_MISMATCH', trailerText('the file', found));
  }
  if (found.hasTrailerSize || found.sizeBytes % PAGE_DIVISOR === 0) return undefined;
  return new AgentError(
    'SNAPSHOT_TRUNCATED',
    `the size of ${found.sizeBytes} bytes is neither whole pages nor whole pages plus a trailer of 32 bytes`,
  );
}
