import { randomUUID } from 'node:crypto';
import { afterAll } from 'vitest';
import { S3Store } from '../../src/backup/stores/s3/s3-store.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { RUNS_ALL } from '../support/all-cases.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { shareS3Servers } from '../support/stores/s3-store-fixture.ts';
import { startSeaweedfs, whyNoSeaweedfs } from '../support/stores/seaweedfs.ts';
import { describeRemoteStore } from './remote-store-contract.ts';

const open = shareS3Servers();

// test/integration/backup/stores/each-habit.test.ts runs the suite with one habit at a time.
describeRemoteStore({ kind: 'S3 with a private CA', skipped: whyNoS3Server(), openFixture: () => open({}) });
describeRemoteStore({
  kind: 'S3 with many habits at once, behind a proxy',
  skipped: whyNoS3Server(),
  openFixture: () =>
    open({ habits: { onlyNew: true, needsMd5: true, onlyOldLists: true, pageSize: 3 }, hasProxy: true }),
});

// The same tests on a second server.
if (RUNS_ALL) {
  const skipped = whyNoSeaweedfs();
  const server = skipped === undefined ? await startSeaweedfs() : undefined;
  afterAll(() => server?.[Symbol.asyncDispose]());

  describeRemoteStore({
    kind: 'seaweedfs',
    skipped,
    openFixture: () => {
      // All tests use one server, because it starts slowly.
      const settings = { bucket: '', ...server?.settings, prefix: randomUUID() };
      return Promise.resolve({
        open: (clock = systemClock) => S3Store.open(settings, clock),
        [Symbol.asyncDispose]: () => Promise.resolve(),
      });
    },
  });
}
