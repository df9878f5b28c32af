import { openSystemdFixture } from '../support/host/supervisor-fixtures.ts';
import { whyNoSystemdUser } from '../support/host/systemd-user.ts';
import { describeSupervisor } from './supervisor-contract.ts';

describeSupervisor({
  kind: 'systemd',
  skipped: whyNoSystemdUser(),
  openFixture: openSystemdFixture,
  restarts: true,
});
