import { join } from 'node:path';
import { Catalog } from '../../src/backup/catalog/catalog.ts';
import { SnapshotDirectory } from '../../src/backup/catalog/storage/snapshot-directory.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { temporaryDirectory } from './temporary-directory.ts';
import { testVerifier } from './thread-programs.ts';

/** Opens an empty catalog for `host-a`, and a scratch directory. Disposing removes both. */
export async function openTestCatalog({ keep = 24, clock = systemClock } = {}): Promise<
  { catalog: Catalog; scratch: string } & AsyncDisposable
> {
  const directory = await temporaryDirectory();
  const snapshots = await SnapshotDirectory.open(join(directory.path, 'snapshots'), { clock });
  const settings = {
    agent: 'host-a',
    clock,
    verifier: testVerifier,
    retention: { keep: { last: keep }, keepReceived: keep },
  };
  return {
    catalog: new Catalog(snapshots, settings),
    scratch: directory.path,
    [Symbol.asyncDispose]: async () => {
      await snapshots.close();
      await directory[Symbol.asyncDispose]();
    },
  };
}
