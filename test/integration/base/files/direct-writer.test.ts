import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { allocateAligned, DirectWriter } from '../../../../src/base/files/direct-writer.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const BLOCK_BYTES = 256 << 10;

function alignedBytes(sizeBytes: number): Buffer {
  const bytes = allocateAligned(sizeBytes);
  bytes.set(randomBytes(sizeBytes));
  return bytes;
}

test.each([
  ['whole blocks', () => [alignedBytes(BLOCK_BYTES), alignedBytes(BLOCK_BYTES)]],
  ['a last part of a block', () => [alignedBytes(BLOCK_BYTES), alignedBytes(1000)]],
  // The kernel refuses it for `O_DIRECT`.
  ['memory that does not begin at a page', () => [alignedBytes(BLOCK_BYTES + 100).subarray(100)]],
])('writes %s', async (_, makeBlocks) => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'file');
  await writeFile(path, '');
  const blocks = makeBlocks();

  for (const usesCache of [false, true]) {
    using writer = new DirectWriter(path, { usesCache });
    let position = 0;
    for (const block of blocks) {
      writer.write(block, position);
      position += block.length;
    }
    expect(Buffer.concat(blocks).equals(await readFile(path))).toBe(true);
    await writeFile(path, '');
  }
});
