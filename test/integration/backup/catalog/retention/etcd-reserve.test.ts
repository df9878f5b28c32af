import { mkdir, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { etcdReserveBytes } from '../../../../../src/backup/catalog/retention/etcd-reserve.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const MIB = 2 ** 20;
const LOG_BYTES = 128 * MIB;

async function dataOf(directory: string, databaseBytes: number): Promise<string> {
  const dataDir = join(directory, 'etcd');
  const database = join(dataDir, 'member', 'snap', 'db');
  await mkdir(join(dataDir, 'member', 'snap'), { recursive: true });
  await writeFile(database, '');
  await truncate(database, databaseBytes);
  return dataDir;
}

test.each([
  ['no quota', () => Promise.resolve(undefined), 100],
  ['a quota far away', () => Promise.resolve(2048 * MIB), 100],
  ['a quota that is near', () => Promise.resolve(130 * MIB), 30],
  ['a quota that is reached', () => Promise.resolve(90 * MIB), 0],
  ['an etcd that does not respond', () => Promise.reject(new Error('no answer')), 100],
])('two log segments and room for the database stay free: %s', async (_case, quotaBytes, growthMiB) => {
  await using directory = await temporaryDirectory();
  const dataDir = await dataOf(directory.path, 100 * MIB);
  const reserve = await etcdReserveBytes({ dataDir, quotaBytes }, join(directory.path, 'snapshots'));
  expect(reserve).toBe(LOG_BYTES + growthMiB * MIB);
});

test.skipIf(process.getuid?.() !== 0)(
  'only what shares the disk with the snapshots counts (needs root to mount)',
  async () => {
    await using directory = await temporaryDirectory();
    const quotaBytes = (): Promise<undefined> => Promise.resolve(undefined);
    const dataDir = await dataOf(directory.path, 100 * MIB);
    const disk = join(directory.path, 'disk');
    await mkdir(disk);
    await execa('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', disk]);
    try {
      expect(await etcdReserveBytes({ dataDir, quotaBytes }, disk)).toBe(0);
      expect(await etcdReserveBytes({ dataDir, walDir: join(disk, 'wal'), quotaBytes }, disk)).toBe(
        LOG_BYTES,
      );
    } finally {
      await execa('umount', [disk]);
    }
  },
);
