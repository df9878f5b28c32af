import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { scrape } from '../../support/scrape.ts';
import { killForGood } from '../kill-for-good.ts';
import { etcdThatMayFail, flags } from '../obstacles.ts';
import {
  advised,
  clusterIdAt,
  contentsOf,
  expectContentsEverywhere,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  run,
  save,
  statusWithAdvice,
  threeOf,
  type Scene,
} from '../restore-scene.ts';

/** Stops the agent and etcd, and removes the data of both, as when a disk was replaced. */
async function wipe({ lab }: Scene, host: LabHost, { keepsState = false } = {}): Promise<void> {
  await lab.stopAgent(host, 'SIGTERM');
  await rm(host.dataDir, { recursive: true });
  if (!keepsState) await rm(join(host.directory, 'state'), { recursive: true });
}

async function problemAt({ lab }: Scene, host: LabHost): Promise<string> {
  return (await lab.ask(host, 'status', {})).etcd.problem ?? '';
}

test('two wiped hosts that boot first wait for the third, and get all data back', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 300);
  await save(scene, h3);
  const held = await contentsOf(scene, h3);
  const oldId = await clusterIdAt(scene, h3);
  await lab.stopAgent(h3, 'SIGTERM');
  await wipe(scene, h1);
  await wipe(scene, h2);

  await Promise.all([lab.startAgent(h1), lab.startAgent(h2)]);
  for (const host of [h1, h2]) {
    await expect
      .poll(() => problemAt(scene, host), PATIENT)
      .toMatch(/these agents did not answer: h3 \([^)]+\)\./);
    expect(await lab.etcdPid(host)).toBe(0);
    const { stdout } = await lab.cli(host, 'doctor');
    expect(stdout).toContain('these agents did not answer: h3 (');
    expect(stdout).toContain('lifeboat member start --new-cluster');
  }

  await lab.startAgent(h3);
  for (const host of [h1, h2]) {
    await expect
      .poll(() => problemAt(scene, host), PATIENT)
      .toMatch(
        new RegExp(
          `h3 knows member [0-9a-f]{16} of cluster ${oldId ?? ''} on this host.*lifeboat restore plan`,
        ),
      );
    expect(await readdir(host.dataDir).catch(() => [])).toEqual([]);
  }
  const { exitCode, view } = await run(scene, h1, await plan(scene, h1));
  expect(view.phase).toBe('finished');
  expect(exitCode).toBe(0);
  await expectContentsEverywhere(scene, held);
});

variant(
  'a new cluster starts by itself only when all agents answer, or on request of the operator',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3 });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    await putKeys(h1, 1000);
    const saved = await save(scene, h3);
    for (const host of [h1, h2, h3]) await wipe(scene, host, { keepsState: host === h3 });
    await Promise.all([lab.startAgent(h1), lab.startAgent(h2)]);
    await expect.poll(() => problemAt(scene, h1), PATIENT).toContain('h3 (');
    const refused = await lab.cli(h1, 'member', 'start');
    expect(refused).toMatchObject({ exitCode: 1 });
    expect(refused.stderr + refused.stdout).toContain('these agents did not answer: h3 (');

    for (const host of [h1, h2]) {
      expect(await lab.cli(host, 'member', 'start', '--new-cluster', '--yes')).toMatchObject({ exitCode: 0 });
    }
    for (const host of [h1, h2]) {
      await expect.poll(async () => (await lab.ask(host, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
    }
    // The new cluster waits for the third host, so this host joins by itself. It still has a snapshot.
    await lab.startAgent(h3);
    await expect.poll(async () => (await lab.ask(h3, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
    const { id, revision } = saved;
    expect((await lab.ask(h3, 'status', {})).etcd.snapshotAhead).toEqual({ id, revision });
    const lost = new RegExp(`the cluster has lost data: .* snapshot ${id} .*lifeboat status --all`, 's');
    const { stdout } = await statusWithAdvice(scene, h3);
    expect(stdout).toMatch(lost);
    expect(stdout).toContain(advised(h3, 'lifeboat restore plan --discard-current'));
    expect((await lab.cli(h3, 'doctor')).stdout).toMatch(lost);
    await expect
      .poll(async () => (await scrape(h3.monitoringUrl)).value('etcd_lifeboat_etcd_data_lost', {}), PATIENT)
      .toBe(1);
    expect((await lab.ask(h1, 'status', {})).etcd.snapshotAhead).toBeUndefined();
    expect(await save(scene, h3)).toMatchObject({ clusterId: saved.clusterId });
    expect(await lab.cli(h3, 'snapshot', 'delete', id)).toMatchObject({ exitCode: 3 });
  },
);

variant(
  'a host that kept its data, but whose agent lost its state, keeps two wiped hosts waiting',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3 });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    await putKeys(h1, 100);
    await lab.stopAgent(h3, 'SIGTERM');
    await rm(join(h3.directory, 'state'), { recursive: true });
    await wipe(scene, h1);
    await wipe(scene, h2);

    await Promise.all([h1, h2, h3].map((host) => lab.startAgent(host)));
    for (const host of [h1, h2]) {
      // h3 learns its members from its etcd, or cannot know them without a leader.
      await expect
        .poll(() => problemAt(scene, host), PATIENT)
        .toMatch(/h3 (knows member|\(it has data of cluster)/);
      expect(await lab.etcdPid(host)).toBe(0);
    }
    expect(await lab.etcdPid(h3)).toBeGreaterThan(0);
  },
);

variant(
  'a new cluster of wiped hosts does not replace the data of the third member, which is stopped',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3, etcdProgram: etcdThatMayFail });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    await putKeys(h1, 3000);
    await killForGood(scene);
    for (const host of [h1, h2]) {
      await rm(join(host.dataDir, 'member'), { recursive: true });
      await flags.refusesOldData(host).clear();
    }
    await Promise.all(
      [h1, h2].map((host) => lab.ask(host, 'member.start', { newCluster: true, requestedBy: 'test' })),
    );
    await expect.poll(async () => (await lab.ask(h1, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);

    const { exitCode, stderr } = await lab.cli(h1, 'restore', 'plan');
    expect(exitCode).toBe(3);
    expect(stderr).toMatch(/it is at revision 1, but the stopped member of h3 has revision \d+ of the same/);
    expect(stderr).toContain(advised(h1, 'lifeboat restore plan --discard-current --from-member h3'));
    expect(stderr).not.toContain('member rejoin');
    const rejoined = await lab.cli(h3, 'member', 'rejoin');
    expect(rejoined).toMatchObject({ exitCode: 3 });
    expect(rejoined.stderr).toMatch(/this host has revision \d+ .* the running members have only 1\b/);
  },
);
