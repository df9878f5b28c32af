import { test } from 'vitest';
import { RUNS_ALL, withVariants } from '../support/all-cases.ts';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { logScenarioOf } from './generate.ts';
import { expectNoFailure, play } from './play.ts';
import type { LogScenario } from './scenario.ts';

const noServer = whyNoS3Server();
const SIZES = RUNS_ALL ? {} : { clients: 4, seconds: 3, points: 2 };

async function expectNoViolation(scenario: LogScenario): Promise<void> {
  expectNoFailure(await play({ ...scenario, ...SIZES }, { program: LIFEBOAT }));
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

test.each(
  withVariants<[number, string]>(
    [[1, 'a removed piece, which the agent uploads again']],
    [[2, 'a cut piece']],
  ),
)('doctor and kit check state no less than is lost: seed %i, %s', async (seed) => {
  await expectNoViolation(logScenarioOf(seed, 'damage'));
});
