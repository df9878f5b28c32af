import { readdir, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { DirectoryStore } from '../../../src/backup/stores/directory/directory-store.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import type { RemoteStoreFixture } from '../../contract/remote-store-contract.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

/** A mounted file system that every Linux host has. */
export const MOUNTED = '/dev/shm';

export async function openDirectoryFixture(): Promise<RemoteStoreFixture & { readonly path: string }> {
  const directory = await temporaryDirectory(MOUNTED);
  const path = join(directory.path, 'copies');
  return {
    path,
    open: (clock = systemClock) => Promise.resolve(new DirectoryStore(path, clock)),
    ageUnfinishedUploads: async (hours) => {
      const time = new Date(systemClock.now() - hours * 3_600_000);
      for (const name of await readdir(path, { recursive: true })) {
        if (name.endsWith('.partial')) await utimes(join(path, name), time, time);
      }
    },
    [Symbol.asyncDispose]: () => directory[Symbol.asyncDispose](),
  };
}
