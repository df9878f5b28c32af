import { expect, test } from 'vitest';
import { recommendActions } from '../../../../src/health/advice/actions/recommend-actions.ts';
import { assessCluster, lossOf } from '../../../../src/health/assessment/assess-cluster.ts';
import { falseStatements } from '../../../simulation/clusters/false-statements.ts';
import { randomCluster } from '../../../simulation/clusters/random-cluster.ts';
import { SeededRandom } from '../../../simulation/seeded-random.ts';

/** Set LIFEBOAT_RANDOM_CLUSTERS to try more. */
const COUNT = Number(process.env['LIFEBOAT_RANDOM_CLUSTERS'] ?? 20_000);

test('no assessment of a random cluster contains a false statement', { timeout: 60_000 + COUNT }, () => {
  const wrong: string[] = [];
  for (let seed = 1; seed <= COUNT && wrong.length < 10; seed += 1) {
    const cluster = randomCluster(new SeededRandom(seed));
    const found = falseStatements(cluster, { assessCluster, lossOf, recommendActions });
    wrong.push(...found.map((text) => `seed ${seed}: ${text}`));
  }
  expect(wrong).toEqual([]);
});
