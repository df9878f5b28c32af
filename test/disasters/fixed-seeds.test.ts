import { test } from 'vitest';
import { RUNS_ALL } from '../support/all-cases.ts';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { GATE_SEEDS, MATRIX_SEEDS } from './gate-seeds.ts';
import { scenarioOf } from './generate.ts';
import { expectNoFailure, play } from './play.ts';

const SEEDS = RUNS_ALL ? [...GATE_SEEDS, ...MATRIX_SEEDS] : GATE_SEEDS;

test.each(SEEDS)('the disaster of seed %i violates none of the five checks', async (seed) => {
  expectNoFailure(await play(scenarioOf(seed), { program: LIFEBOAT }));
});
