import { openDirectoryFixture } from '../support/stores/directory-store-fixture.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { openS3Fixture } from '../support/stores/s3-store-fixture.ts';
import { describeRemoteStore } from './remote-store-contract.ts';

describeRemoteStore({ kind: 'mounted directory', skipped: undefined, openFixture: openDirectoryFixture });
describeRemoteStore({ kind: 'S3', skipped: whyNoS3Server(), openFixture: openS3Fixture });
