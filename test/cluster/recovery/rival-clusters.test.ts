import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import { freeze } from '../../support/host/freeze-process.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import {
  clusterIdAt,
  contentsOf,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  save,
  statusWithAdvice,
  threeOf,
  type Scene,
} from '../restore-scene.ts';

async function untilServing({ lab }: Scene, host: LabHost): Promise<void> {
  await expect.poll(async () => (await lab.ask(host, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
}

test('a replaced cluster that still has quorum is not stopped: the operator decides which one to keep', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 100);
  await save(scene, h1);
  await putKeys(h1, 20, 'later-');
  const contents = await contentsOf(scene, h1);
  const oldId = await clusterIdAt(scene, h1);
  for (const host of [h2, h3]) await scene.lab.stopAgent(host, 'SIGTERM');
  const made = await plan(scene, h1, '--discard-current', '--without', 'h2', 'h3');
  expect((await run(scene, h1, made)).exitCode).toBe(0);
  const newId = await clusterIdAt(scene, h1);

  // The two other hosts were only unreachable. They are a majority of the old cluster.
  await scene.lab.stopAgent(h1, 'SIGTERM');
  for (const host of [h2, h3]) await scene.lab.startAgent(host);
  for (const host of [h2, h3]) await untilServing(scene, host);
  await scene.lab.startAgent(h1);

  for (const host of [h2, h3]) {
    const fence = async () => (await scene.lab.ask(host, 'status', {})).fence;
    await expect
      .poll(fence, PATIENT)
      .toMatchObject({ state: 'rival', clusterId: oldId, newClusterId: newId });
    expect((await statusWithAdvice(scene, host)).stdout).toContain('TWO CLUSTERS');
  }
  await untilServing(scene, h1);
  expect(await refused(scene, h1, 'restore', 'plan')).toMatchObject({ code: 'GUARD_QUORUM_ALIVE' });
  expect(await contentsOf(scene, h2)).toEqual(contents);

  // The operator keeps the new cluster.
  for (const host of [h2, h3]) {
    expect((await scene.lab.cli(host, 'member', 'rejoin', '--yes')).exitCode).toBe(0);
  }
  for (const host of [h2, h3]) expect(await clusterIdAt(scene, host)).toBe(newId);
});

variant(
  'a replaced member that does not answer its agent is not stopped while its cluster can have quorum',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3 });
    const [h1, h2, h3] = threeOf(scene);
    await save(scene, h1);
    for (const host of [h2, h3]) await scene.lab.stopAgent(host, 'SIGTERM');
    await run(
      scene,
      h1,
      await plan(scene, h1, '--discard-current', '--no-test-restore', '--without', 'h2', 'h3'),
    );
    await scene.lab.stopAgent(h1, 'SIGTERM');
    for (const host of [h2, h3]) await scene.lab.startAgent(host);
    await untilServing(scene, h2);
    const pids = [await scene.lab.etcdPid(h2), await scene.lab.etcdPid(h3)];
    for (const pid of pids) await freeze(pid);

    await scene.lab.startAgent(h1);

    await expect
      .poll(async () => (await scene.lab.ask(h2, 'status', {})).fence, PATIENT)
      .toMatchObject({ state: 'rival', problem: expect.stringContaining('unknown') as string });
    for (const pid of pids) process.kill(pid, 'SIGCONT');
    await untilServing(scene, h2);
    expect(await scene.lab.etcdPid(h2)).toBe(pids[0]);
  },
);
