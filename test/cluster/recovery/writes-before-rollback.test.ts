import { expect, test } from 'vitest';
import { etcdThatMayFail, flags } from '../obstacles.ts';
import {
  clusterIdAt,
  openHealthyScene,
  PATIENT,
  plan,
  runInBackground,
  save,
  threeOf,
} from '../restore-scene.ts';

test('a restore is not rolled back after a client has deleted a key in the new cluster', async () => {
  await using scene = await openHealthyScene({ hosts: 3, etcdProgram: etcdThatMayFail });
  const [h1, , h3] = threeOf(scene);
  await scene.lab.ctl(h1, 'put', 'a', 'b');
  await save(scene, h1);
  const oldId = await clusterIdAt(scene, h1);
  await flags.waitsOnNewData(h3).set();
  await flags.refusesNewData(h3).set();
  const running = runInBackground(scene, h1, await plan(scene, h1, '--discard-current', '--no-test-restore'));
  await expect.poll(async () => (await clusterIdAt(scene, h1)) ?? oldId, PATIENT).not.toBe(oldId);
  await expect.poll(() => scene.lab.ctl(h1, 'del', 'a'), PATIENT).toBeDefined();

  await flags.waitsOnNewData(h3).clear();

  const { view } = await running;
  expect(view.phase).toBe('stuck');
  expect(view.failure?.message).toContain('clients may have written');
});
