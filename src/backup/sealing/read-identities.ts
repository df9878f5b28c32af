import { isIdentity } from '../../base/encodings/age-keys.ts';
import { AgentError } from '../../base/errors/agent-error.ts';

export const DECRYPT_BY_HAND =
  'Only age can use a key in hardware. Download the copy, run `age -d -i KEY_FILE COPY | zstd -d > snapshot.db` (`gzip -d` for `.gz.age`), and then `lifeboat snapshot import PATH`: see "Keys in hardware" in docs/offsite.md';

/**
 * Returns the secret keys in an identity file of age, without those of plugins. Messages never contain
 * a part of the file.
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
  const wrongIndex = lines.findIndex((line) => !/^($|#|AGE-PLUGIN-)/.test(line) && !isIdentity(line));
  if (wrongIndex !== -1) throw rejected(`has no valid secret key of age on line ${wrongIndex + 1}`);
  const identities = lines.filter(isIdentity);
  if (identities.length > 0) return identities;
  const hasPlugin = lines.some((line) => line.startsWith('AGE-PLUGIN-'));
  throw rejected(hasPlugin ? `needs a plugin of age. ${DECRYPT_BY_HAND}` : 'contains no secret key');
}

function rejected(problem: string): AgentError {
  return new AgentError('IDENTITY_REJECTED', `the identity file ${problem}`);
}
