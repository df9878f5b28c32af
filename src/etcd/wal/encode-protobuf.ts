/** Encodes a number field of a protobuf message. Writes 0 too, which protobuf allows to omit. */
export function numberField(field: number, value: number | bigint): Buffer {
  return Buffer.from([...varint(field << 3), ...varint(value)]);
}

/** Encodes a field that contains bytes, a text or a message. */
export function bytesField(field: number, value: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([...varint((field << 3) | 2), ...varint(value.length)]), value]);
}

/**
 * Encodes a message whose fields are numbers from field 1 on, and then bytes. Allocates only once, because
 * a replay needs two such messages for each entry.
 */
export function numbersThenBytes(numbers: readonly number[], bytes: Buffer | undefined): Buffer {
  const message = Buffer.allocUnsafe((numbers.length + 1) * MAX_FIELD_BYTES + (bytes?.length ?? 0));
  let [at, field] = [0, 1];
  for (const value of numbers) {
    at = writeVarint(message, writeVarint(message, at, field << 3), value);
    field += 1;
  }
  if (bytes === undefined) return message.subarray(0, at);
  at = writeVarint(message, writeVarint(message, at, (field << 3) | 2), bytes.length);
  message.set(bytes, at);
  return message.subarray(0, at + bytes.length);
}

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
