import { expect, test } from 'vitest';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { logScenarioOf } from './generate.ts';
import { hasFailed, play, reportOf } from './play.ts';
import type { LogScenario } from './scenario.ts';

const noServer = whyNoS3Server();

async function expectNoViolation(scenario: LogScenario): Promise<void> {
  const result = await play(scenario, { program: LIFEBOAT });
  const report = hasFailed(result) ? reportOf(result) : '';
  // If the second attempt passes, the gate shows only the beginning of the message.
  if (report !== '') process.stderr.write(`${report}\n`);
  expect(report).toBe('');
}

test.skipIf(noServer !== undefined)(
  `new hosts get the recorded keys, leases and users from the bucket alone${noServer === undefined ? '' : ` (${noServer})`}`,
  async () => {
    await expectNoViolation(logScenarioOf(1, 'all-lost'));
  },
);

test('random revisions and times have the recorded keys, leases and users, and never a replaced write', async () => {
  await expectNoViolation(logScenarioOf(2, 'any-point'));
});
