import { execa } from 'execa';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { flipByte, unpackFixture } from '../../../support/etcd/damage.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';

const NEVER = new AbortController().signal;

test.skipIf(process.getuid?.() !== 0)(
  'a failed verification is reported if it cannot be stored, and the snapshot is not offered (needs root to mount)',
  async () => {
    await using place = await openTestCatalog();
    const { catalog } = place;
    const original = join(place.scratch, 'original.db');
    await unpackFixture('copied', original);
    const { id } = await catalog.importFile(original, {}, NEVER);
    await flipByte(catalog.pathOf(id), 10_000);
    await execa('mount', ['--bind', catalog.directory, catalog.directory]);
    try {
      await execa('mount', ['-o', 'remount,bind,ro', catalog.directory]);
      await expect(catalog.verify(id, NEVER)).rejects.toMatchObject({
        code: 'SNAPSHOT_HASH_MISMATCH',
        message: expect.stringMatching(
          /SHA-256 is .*This result could not be stored: .*read-only/s,
        ) as string,
      });
      expect(await catalog.get(id)).toMatchObject({ grade: 'failed' });
    } finally {
      await execa('umount', ['--lazy', catalog.directory]);
    }
    // Stored as soon as the manifest can be written.
    await catalog.verify(id, NEVER).catch(() => undefined);
    expect(await catalog.get(id)).toMatchObject({ grade: 'failed' });
  },
);
