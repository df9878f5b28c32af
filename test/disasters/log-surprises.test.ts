import { test } from 'vitest';
import { RUNS_ALL } from '../support/all-cases.ts';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { logScenarioOf } from './generate.ts';
import { SEEDS_OF_ROUND } from './log/surprises/choices.ts';
import { expectNoFailure, play } from './play.ts';

/** An old cluster returns to its ended history, whose log no longer has the end of the pieces. */
const OLD_RETURN_SEED = 20;
/** Each round of seeds has every choice. */
const SEEDS = Array.from({ length: RUNS_ALL ? 2 * SEEDS_OF_ROUND : 1 }, (_, index) => index + 1);

for (const seed of [...SEEDS, OLD_RETURN_SEED]) {
  const scenario = logScenarioOf(seed, 'surprises');
  test(`seed ${seed} has no wrong point, and refuses only disturbed ones: ${scenario.choices.join(', ')}`, async () => {
    expectNoFailure(await play(scenario, { program: LIFEBOAT }));
  });
}
