import { AgentError } from '../../../base/errors/agent-error.ts';
import type { KeyspaceVerification } from '../../../etcd/mvcc/verify/verify-keyspace.ts';

/** The result of a verification without findings. All facts are known. */
export type SoundKeyspace = KeyspaceVerification &
  Required<Pick<KeyspaceVerification, 'facts' | 'keyCount' | 'hashKv'>>;

/** Enough to recognize the kind of damage. */
const FINDINGS_IN_MESSAGE = 3;
/** Limited, because the details are sent to other hosts and to the command line. */
const FINDINGS_IN_DETAILS = 20;

/**
 * Evaluates the verification of a file's structure.
 *
 * @param verification - Its result, or the error if the file cannot be read as a database.
 * @returns The keyspace if there are no findings. Otherwise that error, or `SNAPSHOT_DAMAGED` with
 *   the first findings.
 */
export function checkStructure(verification: KeyspaceVerification | AgentError): SoundKeyspace | AgentError {
  if (verification instanceof AgentError) return verification;
  if (isSound(verification)) return verification;
  const { findingCount } = verification;
  if (findingCount === 0) return new AgentError('SNAPSHOT_DAMAGED', "etcd's data in the file cannot be read");
  const findings = verification.findings.map(({ message }) => message);
  const listed = findings.slice(0, FINDINGS_IN_MESSAGE);
  const more = findingCount > listed.length ? [`and ${findingCount - listed.length} more`] : [];
  const summary = `${findingCount} structural error${findingCount === 1 ? '' : 's'}`;
  return new AgentError('SNAPSHOT_DAMAGED', `${summary}: ${[...listed, ...more].join('; ')}`, {
    details: { findingCount, findings: findings.slice(0, FINDINGS_IN_DETAILS) },
  });
}

/**
 * @param name - Name of the file, for the error message.
 * @throws {AgentError} The error that `checkStructure` returns.
 */
export function requireSound(name: string, verification: KeyspaceVerification | AgentError): SoundKeyspace {
  const checked = checkStructure(verification);
  if (!(checked instanceof AgentError)) return checked;
  const { code, message, details } = checked;
  throw new AgentError(code, `${name}: ${message}`, { cause: checked, details });
}

function isSound(verification: KeyspaceVerification): verification is SoundKeyspace {
  const { facts, findingCount, hashKv, keyCount } = verification;
  return findingCount === 0 && facts !== undefined && hashKv !== undefined && keyCount !== undefined;
}
