import { describeRemoteStore } from '../../../contract/remote-store-contract.ts';
import { withVariants } from '../../../support/all-cases.ts';
import { whyNoS3Server } from '../../../support/stores/s3-server.ts';
import { shareS3Servers, type Route } from '../../../support/stores/s3-store-fixture.ts';

const open = shareS3Servers();

/** test/contract/s3-store.test.ts has a server with the habits of all variants at once. */
const ROUTES = withVariants<[kind: string, route: Route]>(
  [
    ['answers 501 to conditional writes', { habits: { noConditions: true } }],
    ['ends its lists with an empty token', { habits: { emptyToken: true } }],
  ],
  [
    ['forbids overwriting', { habits: { onlyNew: true } }],
    ['cuts its lists', { habits: { pageSize: 1 } }],
    ['needs an MD5', { habits: { needsMd5: true } }],
    ['is behind an HTTP proxy', { hasProxy: true }],
  ],
);

for (const [kind, route] of ROUTES) {
  describeRemoteStore({
    kind: `S3 with a private CA that ${kind}`,
    skipped: whyNoS3Server(),
    openFixture: () => open(route),
    hasConditions: route.habits?.noConditions !== true,
  });
}
