import { createHash, randomBytes, randomInt } from 'node:crypto';

/** Two random bytes choose one. */
const PAIRS = 65_536;
const WORDS = 600;
const NUMBERS = 10_000;

let pairs: readonly string[] | undefined;

/** Returns text like a Kubernetes object, which zstd compresses to about a third. */
export function objectValue(sizeBytes: number): Buffer {
  pairs ??= makePairs();
  const chosen = randomBytes(2 + Math.ceil(sizeBytes / 8));
  let text = '{';
  for (let offset = 0; text.length < sizeBytes; offset += 2) {
    text += pairs[chosen.readUInt16LE(offset % (chosen.length - 1))] ?? '';
  }
  return Buffer.from(text.slice(0, sizeBytes), 'latin1');
}

/** Names and values of 10 to 30 characters in total. */
function makePairs(): string[] {
  const words = Array.from({ length: WORDS }, (_, index) => {
    const hash = createHash('md5').update(String(index)).digest('hex');
    return hash.slice(0, 3 + (index % 9));
  });
  const word = (): string => words[randomInt(WORDS)] ?? '';
  return Array.from({ length: PAIRS }, () => `"${word()}":"${word()}-${randomInt(NUMBERS)}",`);
}
