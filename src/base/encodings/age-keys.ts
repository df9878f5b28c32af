import { ECDH } from 'node:crypto';

/** The characters of Bech32 (BIP 173), in the order of their values. */
const CHARACTERS = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l';
const GENERATORS = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];
const CHECKSUM_CHARACTERS = 6;

interface RecipientKind {
  readonly keyBytes: number;
  readonly isPostQuantum: boolean;
  /** Only for keys in hardware: the size of the point of P-256 with which the key ends. */
  readonly pointBytes?: number;
}

/**
 * By prefix. The package `age-encryption` does not tell which kinds are post-quantum, and it would slow
 * down the start of every command. A test fails if the package knows a kind that is missing here.
 */
const RECIPIENT_KINDS: ReadonlyMap<string, RecipientKind> = new Map([
  ['age1', { keyBytes: 32, isPostQuantum: false }],
  ['age1pq1', { keyBytes: 1216, isPostQuantum: true }],
  ['age1tag1', { keyBytes: 33, isPostQuantum: false, pointBytes: 33 }],
  ['age1tagpq1', { keyBytes: 1249, isPostQuantum: true, pointBytes: 65 }],
]);

const DATA = new RegExp(`^[${CHARACTERS}]*$`);
const IDENTITY = new RegExp(`^AGE-SECRET-KEY-(PQ-)?1[${CHARACTERS.toUpperCase()}]{58}$`);

/**
 * Returns why copies cannot be encrypted to this recipient, or `undefined` if they can. The result
 * never contains the text, because it can be a secret key.
 */
export function recipientProblem(text: string): string | undefined {
  const prefix = prefixOf(text);
  const kind = RECIPIENT_KINDS.get(prefix);
  if (kind === undefined) return whatItIs(text);
  const data = text.slice(prefix.length);
  const length = Math.ceil((kind.keyBytes * 8) / 5) + CHECKSUM_CHARACTERS;
  if (data.length !== length) {
    return `is not a recipient of age: it must have ${length} characters after \`${prefix}\`, and has ${data.length}`;
  }
  if (!DATA.test(data) || !hasValidChecksum(text)) return 'has a typing error: its checksum is wrong';
  if (kind.pointBytes === undefined || isPoint(bytesOf(data).subarray(-kind.pointBytes))) return undefined;
  return 'contains no valid public key. Let the plugin of the hardware print its recipient again';
}

/** Returns `undefined` for a text that does not begin like a supported recipient. */
export function kindOfRecipient(text: string): RecipientKind | undefined {
  return RECIPIENT_KINDS.get(prefixOf(text));
}

/** The data of Bech32 has no `1`. */
function prefixOf(text: string): string {
  return text.slice(0, text.lastIndexOf('1') + 1);
}

function whatItIs(text: string): string {
  if (/^AGE-SECRET-KEY-/i.test(text)) {
    return 'is a secret key, which must not be on this host. Use its recipient: `age-keygen -y FILE` prints it';
  }
  if (/^AGE-PLUGIN-/i.test(text)) {
    return 'is the identity of a plugin, not a recipient. Use its recipient in the form `age1tag1…` or `age1tagpq1…`';
  }
  if (/^(sk-)?(ssh|ecdsa)-/.test(text)) {
    return 'is an SSH key, which the agent cannot use. Make a key with `age-keygen`, and use its recipient';
  }
  if (/^age1/i.test(text) && /[A-Z]/.test(text))
    return 'has capital letters, which age refuses. Write it in lower case';
  // Without the checksum, a `1` in the place of an `l` would look like the end of a plugin's name.
  if (text.startsWith('age1') && hasValidChecksum(text)) {
    return 'needs a plugin of age, and the agent runs none. Use a recipient of `age-keygen`, or one of the form `age1tag1…` or `age1tagpq1…` if the plugin can print it';
  }
  return 'is not a recipient of age, or has a typing error. `age-keygen` prints one: `age1` and 58 more characters';
}

function bytesOf(data: string): Buffer {
  const bits = Array.from(data.slice(0, -CHECKSUM_CHARACTERS), (character) =>
    CHARACTERS.indexOf(character).toString(2).padStart(5, '0'),
  );
  return Buffer.from((bits.join('').match(/.{8}/g) ?? []).map((byte) => parseInt(byte, 2)));
}

function isPoint(bytes: Buffer): boolean {
  try {
    ECDH.convertKey(bytes, 'prime256v1');
    return true;
  } catch {
    return false;
  }
}

/** Whether a text is a secret key of age without typing errors. */
export function isIdentity(text: string): boolean {
  return IDENTITY.test(text) && hasValidChecksum(text.toLowerCase());
}

/** @param text - In Bech32, in lower case. */
function hasValidChecksum(text: string): boolean {
  const separatorIndex = text.lastIndexOf('1');
  const prefix = [...Buffer.from(text.slice(0, separatorIndex))];
  const data = Array.from(text.slice(separatorIndex + 1), (character) => CHARACTERS.indexOf(character));
  let checksum = 1;
  for (const value of [...prefix.map((code) => code >> 5), 0, ...prefix.map((code) => code & 31), ...data]) {
    const top = checksum >>> 25;
    checksum = ((checksum & 0x1ff_ffff) << 5) ^ value;
    for (const [bit, generator] of GENERATORS.entries()) {
      if (((top >>> bit) & 1) === 1) checksum ^= generator;
    }
  }
  return checksum === 1;
}
