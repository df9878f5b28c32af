import { test } from 'vitest';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { GATE_SEEDS } from './gate-seeds.ts';
import { scenarioOf } from './generate.ts';
import { expectNoFailure, play } from './play.ts';

test.each(GATE_SEEDS)('the disaster of seed %i violates none of the five checks', async (seed) => {
  expectNoFailure(await play(scenarioOf(seed), { program: LIFEBOAT }));
});
