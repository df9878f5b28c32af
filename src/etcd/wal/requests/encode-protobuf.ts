/** Encodes a number field of a protobuf message. Writes 0 too, which protobuf allows to omit. */
export function numberField(field: number, value: number | bigint): Buffer {
  return Buffer.from([...varint(field << 3), ...varint(value)]);
}

/** Encodes a field that contains bytes, a text or a message. */
export function bytesField(field: number, value: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([...varint((field << 3) | 2), ...varint(value.length)]), value]);
}

/** Encodes a message whose fields are numbers from field 1 on, and then bytes. */
export function numbersThenBytes(numbers: readonly number[], bytes: Buffer | undefined): Buffer {
  const message = Buffer.allocUnsafe(maxBytesOf(numbers.length, bytes));
  return message.subarray(0, writeMessage(message, 0, numbers, bytes));
}

/** Returns the space for such a message, also as a field of another one. */
export function maxBytesOf(numberCount: number, bytes: Buffer | undefined): number {
  return (numberCount + 2) * MAX_FIELD_BYTES + (bytes?.length ?? 0);
}

/** Writes such a message as a field. Allocates nothing, because a replay has one for each entry. */
export function writeMessageField(
  into: Buffer,
  { at, field }: { readonly at: number; readonly field: number },
  numbers: readonly number[],
  bytes: Buffer | undefined,
): number {
  const start = writeVarint(into, at, (field << 3) | 2) + LENGTH_BYTES;
  const end = writeMessage(into, start, numbers, bytes);
  // The length is known only now. It has a fixed width, because a varint may have leading zeros.
  for (let place = 0; place < LENGTH_BYTES; place += 1) {
    const goesOn = place < LENGTH_BYTES - 1 ? 0x80 : 0;
    into[start - LENGTH_BYTES + place] = (((end - start) >>> (7 * place)) & 0x7f) | goesOn;
  }
  return end;
}

function writeMessage(
  into: Buffer,
  start: number,
  numbers: readonly number[],
  bytes: Buffer | undefined,
): number {
  let [at, field] = [start, 1];
  for (const value of numbers) {
    at = writeVarint(into, writeVarint(into, at, field << 3), value);
    field += 1;
  }
  if (bytes === undefined) return at;
  at = writeVarint(into, writeVarint(into, at, (field << 3) | 2), bytes.length);
  into.set(bytes, at);
  return at + bytes.length;
}

/** Enough for a message of 256 MiB. */
const LENGTH_BYTES = 4;
/** A tag, and a number below 2^53. */
const MAX_FIELD_BYTES = 9;

function writeVarint(into: Buffer, start: number, value: number): number {
  let [at, rest] = [start, value];
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80), at += 1) into[at] = (rest % 0x80) | 0x80;
  into[at] = rest;
  return at + 1;
}

/** Below this limit, 32-bit operations are exact. */
const SMALL = 2 ** 31;

/** Writes seven bits to each byte, the lowest first. */
function varint(value: number | bigint): number[] {
  const bytes: number[] = [];
  let large = BigInt(value);
  for (; large >= SMALL; large >>= 7n) bytes.push(Number(large & 0x7fn) | 0x80);
  let rest = Number(large);
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
  bytes.push(rest);
  return bytes;
}
