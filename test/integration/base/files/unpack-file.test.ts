import { execa } from 'execa';
import { existsSync } from 'node:fs';
import { appendFile, readFile, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { unpackFile } from '../../../../src/base/files/unpack-file.ts';
import { mountSmallDisk } from '../../../support/host/small-disk.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const signal = new AbortController().signal;
const CONTENT = Buffer.alloc(3_000_000, 'a key and its value, ');

/** Returns the unpacked file, the archive, and their directory. */
async function pack(packing: 'gzip' | 'zstd') {
  const directory = await temporaryDirectory();
  onTestFinished(() => directory[Symbol.asyncDispose]());
  const [from, to] = [join(directory.path, 'packed'), join(directory.path, 'unpacked')];
  const { stdout } = await execa(packing, ['-c'], { input: CONTENT, encoding: 'buffer' });
  await writeFile(from, stdout);
  return { directory, from, to, archive: Buffer.from(stdout) };
}

test.each(['gzip', 'zstd'] as const)('unpacks %s, also if the archive has several parts', async (packing) => {
  const { from, to, archive } = await pack(packing);
  await appendFile(from, archive);
  await unpackFile(from, to, { packing, signal });
  expect((await readFile(to)).equals(Buffer.concat([CONTENT, CONTENT]))).toBe(true);
});

test.each(['gzip', 'zstd'] as const)('refuses truncated %s, and leaves nothing', async (packing) => {
  const { from, to, archive } = await pack(packing);
  await appendFile(from, archive);
  for (const cutBytes of [1, 20, archive.length - 10]) {
    await truncate(from, 2 * archive.length - cutBytes);
    await expect(unpackFile(from, to, { packing, signal })).rejects.toMatchObject({
      code: 'SNAPSHOT_DAMAGED',
    });
    expect(existsSync(to)).toBe(false);
  }
});

test('names the missing program zstd', async () => {
  const { from, to, directory } = await pack('zstd');
  vi.stubEnv('PATH', directory.path);
  onTestFinished(() => {
    vi.unstubAllEnvs();
  });
  await expect(unpackFile(from, to, { packing: 'zstd', signal })).rejects.toMatchObject({
    code: 'COMMAND_NOT_FOUND',
    message: expect.stringContaining('Install the package zstd') as string,
  });
});

test.skipIf(process.getuid?.() !== 0)(
  'an archive with endless content does not fill the disk (needs root)',
  async () => {
    const { from } = await pack('zstd');
    await execa('sh', ['-c', 'head -c 100M /dev/zero | zstd -c > "$0"', from]);
    await using directory = await temporaryDirectory();
    await using _disk = await mountSmallDisk(directory.path, 300);
    const to = join(directory.path, 'unpacked');
    await expect(unpackFile(from, to, { packing: 'zstd', signal })).rejects.toMatchObject({
      code: 'NO_SPACE',
    });
    expect(existsSync(to)).toBe(false);
  },
);
