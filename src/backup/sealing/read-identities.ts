import { isIdentity } from '../../base/age-keys.ts';
import { AgentError } from '../../base/agent-error.ts';

/**
 * Returns the secret keys in an identity file of age. Messages never contain a part of the file.
 *
 * @throws {AgentError} `IDENTITY_REJECTED` if the file is encrypted, has no key, or has a line that is no key.
 */
export function readIdentities(text: string): string[] {
  if (/^(age-encryption\.org|-----BEGIN AGE)/.test(text)) {
    throw rejected(
      'is encrypted. Decrypt it in memory: `age -d KEY_FILE | lifeboat snapshot fetch … --identity-file -`',
    );
  }
  const lines = text.split('\n').map((line) => line.trim());
  const wrongIndex = lines.findIndex((line) => line !== '' && !line.startsWith('#') && !isIdentity(line));
  if (wrongIndex !== -1) throw rejected(`has no valid secret key of age on line ${wrongIndex + 1}`);
  const identities = lines.filter(isIdentity);
  if (identities.length === 0) throw rejected('contains no secret key');
  return identities;
}

function rejected(problem: string): AgentError {
  return new AgentError('IDENTITY_REJECTED', `the identity file ${problem}`);
}
