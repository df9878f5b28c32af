import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { markExpired } from '../../../../src/backup/offsite/retention/mark-expired.ts';
import { pruneCopies } from '../../../../src/backup/offsite/retention/prune-copies.ts';
import { listCopies } from '../../../../src/backup/offsite/stored-copies/list-copies.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { whyNoS3Server } from '../../../support/stores/s3-server.ts';
import { TcpProxy, type Fault } from '../../../support/tcp-proxy.ts';
import { ageFiles, idOf, KEEP_ONE, openTestStore, storeCopy, type TestStore } from './signed-copies.ts';

const { signal } = new AbortController();
const noServer = whyNoS3Server();
const FROM_SOURCE = new URL('../../../support/from-source.mjs', import.meta.url).pathname;
const PROCESS = new URL('./prune-process.ts', import.meta.url).pathname;

/** Runs a pruner, and kills it when it sends this request to delete. The store does not get the request. */
async function killAtDeletion(store: TestStore, number: number): Promise<void> {
  let deletions = 0;
  const faultOf = (head: string): Fault => {
    if (!head.startsWith('DELETE ') || (deletions += 1) !== number) return {};
    pruner.kill('SIGKILL');
    return { cutAfterBytes: 0 };
  };
  await using proxy = await new TcpProxy({ targetPort: store.server?.port ?? 0, faultOf }).listen();
  const s3 = 's3' in store.settings ? store.settings.s3 : { bucket: '' };
  const settings = { s3: { ...s3, endpoint: proxy.url } };
  const input = JSON.stringify({ settings, identity: store.openHost('h1').identity });
  const pruner = execa(process.execPath, ['--import', FROM_SOURCE, PROCESS], { input, reject: false });
  expect((await pruner).signal).toBe('SIGKILL');
}

test.skipIf(noServer !== undefined)(
  `after kill -9 of a pruner at any deletion, no incomplete copy is listed ${noServer ?? ''}`,
  { timeout: 240_000 },
  async () => {
    await using store = await openTestStore('S3');
    const host = store.openHost('h1');
    for (const revision of [1, 3, 4, 5, 6]) await storeCopy(host, { revision });
    await storeCopy(host, { revision: 2, grade: 'booted' });
    await markExpired(
      { ...host, log: silentLog },
      { keep: KEEP_ONE, listed: await listCopies(host, signal) },
      signal,
    );
    await ageFiles(store, 25);

    const listed: number[][] = [];
    for (const deletion of [1, 2, 3, 4]) {
      await killAtDeletion(store, deletion);
      const { copies, unusable } = await listCopies(host, signal);
      expect(unusable).toEqual([]);
      listed.push(copies.map(({ manifest }) => manifest.revision));
    }
    expect(listed).toEqual([
      [6, 5, 4, 3, 2, 1],
      [6, 5, 4, 3, 2],
      [6, 5, 4, 2],
      [6, 5, 2],
    ]);

    await ageFiles(store, 49);
    const onRemoved = (): Promise<void> => Promise.resolve();
    await pruneCopies(host, { keep: KEEP_ONE, dryRun: false, onRemoved }, signal);
    expect(await readdir(join(store.files, 'snapshots'))).toEqual([idOf(2), idOf(6)]);
  },
);
