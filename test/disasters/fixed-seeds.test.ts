import { expect, test } from 'vitest';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { GATE_SEEDS } from './gate-seeds.ts';
import { scenarioOf } from './generate.ts';
import { hasFailed, play, reportOf } from './play.ts';

test.each(GATE_SEEDS)('the disaster of seed %i violates none of the five checks', async (seed) => {
  const result = await play(scenarioOf(seed), { program: LIFEBOAT });
  const report = hasFailed(result) ? reportOf(result) : '';
  // If the second attempt passes, the gate shows only the beginning of the message.
  if (report !== '') process.stderr.write(`${report}\n`);
  expect(report).toBe('');
});
