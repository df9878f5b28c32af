import { openDirectoryFixture } from '../support/stores/directory-store-fixture.ts';
import { describeRemoteStore } from './remote-store-contract.ts';

describeRemoteStore({ kind: 'mounted directory', skipped: undefined, openFixture: openDirectoryFixture });
