/** A number of up to 64 bits, as two 32-bit halves. IDs use all 64 bits, and `bigint` would be much slower. */
interface Varint {
  readonly low: number;
  readonly high: number;
  readonly end: number;
}

/** The position of bytes in the message. The last field can end after the available bytes. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** The last value of each field, by field number. */
export type Message = ReadonlyMap<number, Varint | Span>;

/** protobuf.dev: encoding, wire types. */
const WIRE_VARINT = 0;
const WIRE_64_BITS = 1;
const WIRE_BYTES = 2;
const WIRE_32_BITS = 5;
const HALF = 2 ** 32;

/**
 * Finds the fields of a protobuf message without copying them.
 *
 * @param bytes - The message, or its beginning.
 * @param messageBytes - Size of the whole message. Only the last field can extend beyond `bytes`.
 * @returns `undefined` if the bytes are not a protobuf message.
 */
export function parseProtobuf(bytes: Buffer, messageBytes: number = bytes.length): Message | undefined {
  const fields = new Map<number, Varint | Span>();
  let at = 0;
  while (at < messageBytes) {
    const tag = readVarint(bytes, at);
    // Field number 0 is invalid, so a block of zeros is not a message.
    if (tag?.high !== 0 || tag.low < 8) return undefined;
    const value = readValue(bytes, tag);
    if (value === undefined || value.end > messageBytes) return undefined;
    fields.set(tag.low >>> 3, value);
    at = value.end;
  }
  return fields;
}

/** Returns a number field. A missing field is 0, as in protobuf. Returns `undefined` for another type, or above 2^53 - 1. */
export function numberIn(message: Message, field: number): number | undefined {
  const value = message.get(field);
  if (value === undefined) return 0;
  if (!('low' in value)) return undefined;
  const number = value.high * HALF + value.low;
  return Number.isSafeInteger(number) ? number : undefined;
}

/** Returns an ID field as 16 lower-case hex digits. `undefined` if the field is missing or not a number. */
export function idIn(message: Message, field: number): string | undefined {
  const value = message.get(field);
  if (value === undefined || !('low' in value)) return undefined;
  return hexHalf(value.high) + hexHalf(value.low);
}

/** Returns the position of a bytes field. A missing field has an empty span. `undefined` if the field has another type. */
export function bytesIn(message: Message, field: number): Span | undefined {
  const value = message.get(field) ?? { start: 0, end: 0 };
  return 'start' in value ? value : undefined;
}

/**
 * Returns the field at an offset, or `undefined` if there is none. The value of the last field can extend beyond `bytes`.
 */
export function fieldAt(bytes: Buffer, at: number): { number: number; value: Varint | Span } | undefined {
  const tag = readVarint(bytes, at);
  if (tag?.high !== 0 || tag.low < 8) return undefined;
  const value = readValue(bytes, tag);
  return value && { number: tag.low >>> 3, value };
}

/** Returns all values of a repeated ID field, also if they are packed. `undefined` if the bytes are not a message. */
export function allIdsIn(bytes: Buffer, field: number): string[] | undefined {
  const ids: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const found = fieldAt(bytes, at);
    if (found === undefined || found.value.end > bytes.length) return undefined;
    const { number, value } = found;
    at = value.end;
    if (number !== field) continue;
    if ('low' in value) ids.push(hexHalf(value.high) + hexHalf(value.low));
    else if (!addPacked(ids, bytes, value)) return undefined;
  }
  return ids;
}

/** Returns the positions of all values of a repeated bytes field. `undefined` if the bytes are not a message. */
export function allBytesIn(bytes: Buffer, field: number): Span[] | undefined {
  const found: Span[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = readVarint(bytes, at);
    const value = tag === undefined ? undefined : readValue(bytes, tag);
    if (tag === undefined || value === undefined || value.end > bytes.length) return undefined;
    if (tag.low >>> 3 === field && 'start' in value) found.push(value);
    at = value.end;
  }
  return found;
}

function addPacked(ids: string[], bytes: Buffer, { start, end }: Span): boolean {
  let at = start;
  while (at < end) {
    const id = readVarint(bytes, at);
    if (id === undefined || id.end > end) return false;
    ids.push(hexHalf(id.high) + hexHalf(id.low));
    at = id.end;
  }
  return true;
}

function hexHalf(half: number): string {
  return half.toString(16).padStart(8, '0');
}

/** Reads the value after a tag. */
function readValue(bytes: Buffer, tag: Varint): Varint | Span | undefined {
  switch (tag.low & 7) {
    case WIRE_VARINT:
      return readVarint(bytes, tag.end);
    case WIRE_BYTES: {
      const size = readVarint(bytes, tag.end);
      return size && { start: size.end, end: size.end + size.high * HALF + size.low };
    }
    case WIRE_64_BITS:
      return { start: tag.end, end: tag.end + 8 };
    case WIRE_32_BITS:
      return { start: tag.end, end: tag.end + 4 };
    default:
      return undefined;
  }
}

/** Reads seven bits from each byte, the lowest first. The tenth byte contains the last bit. */
function readVarint(bytes: Buffer, start: number): Varint | undefined {
  const parts: [number, number, number] = [0, 0, 0];
  for (let index = 0; index < 10; index += 1) {
    const byte = bytes[start + index];
    if (byte === undefined) return undefined;
    // Groups of four bytes have 28 bits, so that 32-bit shifts do not lose bits.
    const part = (index >>> 2) as 0 | 1 | 2;
    parts[part] |= (byte & 0x7f) << (7 * (index & 3));
    if (byte < 0x80) {
      const [low, middle, high] = parts;
      return {
        low: (low | (middle << 28)) >>> 0,
        high: ((middle >>> 4) | (high << 24)) >>> 0,
        end: start + index + 1,
      };
    }
  }
  return undefined;
}
