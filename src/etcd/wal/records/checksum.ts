const CASTAGNOLI_REVERSED = 0x82f63b78;
const BYTES_AT_ONCE = 8;

/** Entry `256 * n + byte` is the effect of `byte` on the checksum when `n` bytes follow. */
const TABLES = makeTables();

/**
 * Continues a CRC-32C over more bytes. The first sum is 0: `continueCrc(continueCrc(0, a), b)`.
 *
 * A WAL needs the sum after each record, and continues from the sum of the earlier segment. A
 * WebAssembly hasher is slow at both (measured with records of about 100 bytes: 110 MB/s, this
 * function 690 MB/s).
 */
export function continueCrc(sum: number, bytes: Buffer): number {
  let crc = ~sum;
  let at = 0;
  for (; at + BYTES_AT_ONCE <= bytes.length; at += BYTES_AT_ONCE) {
    crc =
      entry(7, byte(bytes, at) ^ (crc & 0xff)) ^
      entry(6, byte(bytes, at + 1) ^ ((crc >>> 8) & 0xff)) ^
      entry(5, byte(bytes, at + 2) ^ ((crc >>> 16) & 0xff)) ^
      entry(4, byte(bytes, at + 3) ^ (crc >>> 24)) ^
      entry(3, byte(bytes, at + 4)) ^
      entry(2, byte(bytes, at + 5)) ^
      entry(1, byte(bytes, at + 6)) ^
      entry(0, byte(bytes, at + 7));
  }
  for (; at < bytes.length; at += 1) crc = entry(0, (crc ^ byte(bytes, at)) & 0xff) ^ (crc >>> 8);
  return ~crc >>> 0;
}

function byte(bytes: Buffer, at: number): number {
  return bytes[at] ?? 0;
}

function entry(following: number, value: number): number {
  return TABLES[256 * following + value] ?? 0;
}

function makeTables(): Int32Array {
  const tables = new Int32Array(256 * BYTES_AT_ONCE);
  for (let value = 0; value < 256; value += 1) {
    let rest = value;
    for (let bit = 0; bit < 8; bit += 1) {
      rest = (rest & 1) === 1 ? (rest >>> 1) ^ CASTAGNOLI_REVERSED : rest >>> 1;
    }
    tables[value] = rest;
  }
  for (let at = 256; at < tables.length; at += 1) {
    const before = tables[at - 256] ?? 0;
    tables[at] = (before >>> 8) ^ (tables[before & 0xff] ?? 0);
  }
  return tables;
}
