/** Encodes a number field of a protobuf message. Writes 0 too, which protobuf allows to omit. */
export function numberField(field: number, value: number | bigint): Buffer {
  return Buffer.from([...varint(field << 3), ...varint(value)]);
}

/** Encodes a field that contains bytes, a text or a message. */
export function bytesField(field: number, value: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([...varint((field << 3) | 2), ...varint(value.length)]), value]);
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
