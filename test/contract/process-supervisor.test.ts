import { openProcessFixture } from '../support/host/supervisor-fixtures.ts';
import { describeSupervisor } from './supervisor-contract.ts';

describeSupervisor({ kind: 'process', skipped: undefined, openFixture: openProcessFixture, restarts: true });
