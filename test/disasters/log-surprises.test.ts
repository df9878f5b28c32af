import { test } from 'vitest';
import { RUNS_ALL } from '../support/all-cases.ts';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { logScenarioOf } from './generate.ts';
import { SEEDS_OF_ROUND } from './log/surprises/choices.ts';
import { expectNoFailure, play } from './play.ts';

for (let seed = 1; seed <= SEEDS_OF_ROUND * (RUNS_ALL ? 2 : 1); seed += 1) {
  const scenario = logScenarioOf(seed, 'surprises');
  test(`seed ${seed} has no wrong point, and refuses only disturbed ones: ${scenario.choices.join(', ')}`, async () => {
    expectNoFailure(await play(scenario, { program: LIFEBOAT }));
  });
}
