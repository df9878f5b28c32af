import { createECDH } from 'node:crypto';
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption';

const CHARACTERS = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l';
const GENERATORS = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];
const ML_KEM_BYTES = 1184;

interface Keys {
  readonly recipients: Readonly<Record<'classic' | 'hybrid' | 'tag' | 'hybridTag', string>>;
  readonly identities: Readonly<Record<'classic' | 'hybrid', string>>;
}

/** Returns a new recipient of each kind, and the secret keys of those that are not in hardware. */
export async function makeRecipients(): Promise<Keys> {
  const identities = { classic: await generateX25519Identity(), hybrid: await generateHybridIdentity() };
  const hybrid = await identityToRecipient(identities.hybrid);
  const hardware = createECDH('prime256v1');
  const point = hardware.generateKeys();
  const recipients = {
    classic: await identityToRecipient(identities.classic),
    hybrid,
    tag: toBech32('age1tag', hardware.getPublicKey(null, 'compressed')),
    hybridTag: toBech32('age1tagpq', Buffer.concat([bytesOf(hybrid).subarray(0, ML_KEM_BYTES), point])),
  };
  return { recipients, identities };
}

export function toBech32(name: string, bytes: Uint8Array): string {
  const words = regroup([...bytes], 8, 5);
  const codes = [...Buffer.from(name)];
  const values = [...codes.map((code) => code >> 5), 0, ...codes.map((code) => code & 31), ...words];
  let checksum = 1;
  for (const value of [...values, 0, 0, 0, 0, 0, 0]) {
    const used = GENERATORS.filter((_, bit) => ((checksum >>> (25 + bit)) & 1) === 1);
    checksum = used.reduce((sum, generator) => sum ^ generator, ((checksum & 0x1ff_ffff) << 5) ^ value);
  }
  const all = [...words, ...regroup([checksum ^ 1], 30, 5)];
  return `${name}1${all.map((word) => CHARACTERS.charAt(word)).join('')}`;
}

function bytesOf(recipient: string): Buffer {
  const data = recipient.slice(recipient.lastIndexOf('1') + 1);
  const words = Array.from(data, (character) => CHARACTERS.indexOf(character));
  return Buffer.from(regroup(words, 5, 8));
}

function regroup(values: readonly number[], fromBits: number, toBits: number): number[] {
  const bits = values.map((value) => value.toString(2).padStart(fromBits, '0')).join('');
  const groups = bits.match(new RegExp(`.{1,${toBits}}`, 'g')) ?? [];
  return groups.map((group) => parseInt(group.padEnd(toBits, '0'), 2));
}
