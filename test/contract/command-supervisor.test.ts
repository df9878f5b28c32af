import { openCommandFixture } from '../support/host/supervisor-fixtures.ts';
import { describeSupervisor } from './supervisor-contract.ts';

describeSupervisor({ kind: 'command', skipped: undefined, openFixture: openCommandFixture, restarts: false });
