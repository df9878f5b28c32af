import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { MAX_SETTINGS_BYTES } from '../../base/files/input-file.ts';
import { DECRYPT_BY_HAND } from './read-identities.ts';

/** Enough for all recipients that fit into a configuration file. */
export const MAX_HEADER_BYTES = 2 * MAX_SETTINGS_BYTES;
/** The types of the header's entries for `age1tag1…` and `age1tagpq1…`. */
const HARDWARE_STANZAS = ['p256tag', 'mlkem768p256tag'];

export interface AgeHeader {
  readonly bytes: Buffer;
  /** The key from which the key of the payload is derived. */
  readonly fileKey: Uint8Array;
}

/**
 * Makes the header of a file in the age format. Only the recipients can read the file key from it.
 *
 * @param recipients - Checked with `recipientProblem`.
 * @throws {AgentError} `CONFIG_INVALID` if a recipient has the right form, but contains no usable key.
 */
export async function makeHeader(recipients: readonly string[]): Promise<AgeHeader> {
  try {
    return await encryptFileKey(recipients);
  } catch (cause) {
    const message = `age cannot encrypt to a recipient in \`snapshots.offsite.encryptTo\`: ${messageOf(cause)}`;
    throw new AgentError('CONFIG_INVALID', `${message}. Use recipients that \`age-keygen -y FILE\` prints`, {
      cause,
    });
  }
}

async function encryptFileKey(recipients: readonly string[]): Promise<AgeHeader> {
  const { Encrypter } = await import('age-encryption');
  const encrypter = new Encrypter();
  for (const recipient of new Set(recipients)) encrypter.addRecipient(recipient);
  let fileKey = new Uint8Array();
  encrypter.addRecipient({
    wrapFileKey: (key) => {
      fileKey = Uint8Array.from(key);
      return [];
    },
  });
  const emptyFile = Buffer.from(await encrypter.encrypt(new Uint8Array()));
  return { bytes: emptyFile.subarray(0, headerSizeOf(emptyFile)), fileKey };
}

/**
 * Reads the header of a file in the age format.
 *
 * @param start - The first `MAX_HEADER_BYTES` of the file.
 * @param identities - Checked with `isIdentity`.
 * @throws {AgentError} `IDENTITY_REJECTED` if no identity belongs to a recipient; `SNAPSHOT_DAMAGED`.
 */
export async function openHeader(start: Buffer, identities: readonly string[]): Promise<AgeHeader> {
  const { Decrypter } = await import('age-encryption');
  const decrypter = new Decrypter();
  for (const identity of identities) decrypter.addIdentity(identity);
  // Called only if none of the others fits.
  decrypter.addIdentity({
    unwrapFileKey: (stanzas: readonly { readonly args: readonly string[] }[]) => {
      const found = `the copy is encrypted to ${stanzas.length} recipient(s), and none of the ${identities.length} secret key(s) belongs to one of them`;
      const hasHardware = stanzas.some(({ args: [type = ''] }) => HARDWARE_STANZAS.includes(type));
      throw new AgentError('IDENTITY_REJECTED', hasHardware ? `${found}. ${DECRYPT_BY_HAND}` : found);
    },
  });
  const bytes = start.subarray(0, headerSizeOf(start));
  try {
    return { bytes, fileKey: await decrypter.decryptHeader(bytes) };
  } catch (error) {
    if (error instanceof AgentError) throw error;
    const message = `the encrypted copy is damaged at its start: ${messageOf(error)}`;
    throw new AgentError('SNAPSHOT_DAMAGED', message, { cause: error });
  }
}

/** The last line begins with `--- `. Returns 0 if there is none. */
function headerSizeOf(file: Buffer): number {
  return file.indexOf('\n', file.indexOf('\n--- ') + 1) + 1;
}
