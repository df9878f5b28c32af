import { randomUUID } from 'node:crypto';
import { afterAll } from 'vitest';
import { S3Store } from '../../src/backup/stores/s3-store.ts';
import { systemClock } from '../../src/base/clock.ts';
import { RUNS_ALL } from '../support/all-cases.ts';
import type { Habits } from '../support/stores/s3-front.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { openS3Fixture, openTlsFixture } from '../support/stores/s3-store-fixture.ts';
import { startSeaweedfs, whyNoSeaweedfs } from '../support/stores/seaweedfs.ts';
import { describeRemoteStore } from './remote-store-contract.ts';

describeRemoteStore({ kind: 'S3', skipped: whyNoS3Server(), openFixture: openS3Fixture });

const SERVERS: readonly (readonly [kind: string, habits?: Habits, hasProxy?: boolean])[] = [
  ['S3 with a private CA'],
  ['S3 without conditions, which cuts its lists', { noConditions: true, pageSize: 1 }],
  ['S3 that forbids overwriting, with an empty last token', { onlyNew: true, emptyToken: true }],
  ['S3 with only version 1 of lists, behind a proxy', { onlyOldLists: true, pageSize: 3 }, true],
];

for (const [kind, habits, hasProxy] of SERVERS) {
  const hasConditions = habits?.noConditions !== true;
  describeRemoteStore({
    kind,
    skipped: whyNoS3Server(),
    openFixture: () => openTlsFixture(habits, hasProxy),
    hasConditions,
  });
}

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
