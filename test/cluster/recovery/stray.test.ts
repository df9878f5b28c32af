import { readdir } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { LabHost } from '../../support/lab-cluster.ts';
import {
  clusterIdAt,
  contentsOf,
  expectContentsEverywhere,
  loseMembers,
  openScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  save,
  threeOf,
  type Scene,
} from '../restore-scene.ts';
import { untilRecommended } from './keyed-scene.ts';

/** As kubeadm does it: the first member founds the cluster, and each `--initial-cluster` ends with its own member. */
async function openGrownCluster(): Promise<Scene> {
  return await openScene({
    hosts: 3,
    started: 0,
    etcdFlags: ['--strict-reconfig-check=false'],
    configure: ({ supervisor = {}, ...config }, { name }) => {
      const command = (supervisor['command'] as string[]).map((word) => {
        if (word.startsWith('h1=')) return word.split(',', Number(name.slice(1))).join(',');
        return word === 'new' && name !== 'h1' ? 'existing' : word;
      });
      return { ...config, supervisor: { ...supervisor, command } };
    },
  });
}

async function grow(scene: Scene): Promise<void> {
  const { lab } = scene;
  const hosts = threeOf(scene);
  for (const host of hosts) {
    if (host !== hosts[0]) await lab.ctl(hosts[0], 'member', 'add', host.name, '--peer-urls', host.peerUrl);
    await lab.startAgent(host);
    // A cluster with quorum that waits for this host has already allowed its start.
    await startEmpty(scene, host).catch(() => undefined);
    await lab.untilHealthy();
  }
}

async function startEmpty({ lab }: Scene, host: LabHost): Promise<void> {
  await lab.ask(host, 'member.start', { newCluster: true, requestedBy: 'test' });
}

async function untilFenced({ lab }: Scene, host: LabHost): Promise<void> {
  await expect
    .poll(() => lab.ask(host, 'status', {}), PATIENT)
    .toMatchObject({
      etcd: { process: 'stopped' },
      fence: { state: 'superseded', operations: ['lost-data'] },
    });
}

test('the cluster that the first host founds after a loss of data is stopped, and replaces no data', async () => {
  await using scene = await openGrownCluster();
  await grow(scene);
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 50);
  const held = await contentsOf(scene, h3);
  const firstId = await clusterIdAt(scene, h1);

  await loseMembers(scene, [h2, h1]);
  // Without the other agents, no majority confirms the accident.
  for (const host of [h2, h3]) process.kill(lab.agentPid(host), 'SIGSTOP');
  await startEmpty(scene, h1);
  await expect.poll(() => clusterIdAt(scene, h1), PATIENT).toBe(firstId);
  for (const key of ['a', 'b', 'c']) await lab.ctl(h1, 'put', key, 'raises the revision above the real one');
  for (const host of [h2, h3]) process.kill(lab.agentPid(host), 'SIGCONT');
  await untilFenced(scene, h1);
  expect((await refused(scene, h1, 'snapshot', 'copy')).message).toContain('founded a new cluster');
  expect(await refused(scene, h2, 'member', 'rejoin', '--yes')).toMatchObject({ code: 'MEMBER_NO_QUORUM' });
  await untilRecommended(scene, h1, ['lifeboat snapshot save']);
  await save(scene, h3);
  const made = await plan(scene, h1);
  expect(made.measured.warnings[0]).toContain('h1 lost its data');
  expect((await run(scene, h1, made)).view.phase).toBe('finished');
  await expectContentsEverywhere(scene, held);

  await loseMembers(scene, [h1]);
  await startEmpty(scene, h1);
  await untilFenced(scene, h1);
  for (const host of [h1, h2]) {
    // On a busy machine, the survey of the peers can be late for one status.
    const harmlessStatus = async (): Promise<string> => {
      const { stdout } = await lab.cli(host, 'status');
      expect.soft(stdout).not.toMatch(/--discard-current|restore undo \w+ +#/);
      return stdout;
    };
    await expect
      .poll(harmlessStatus, PATIENT)
      .toMatch(/h1 lost its data.* Run this on h1.*\n.*lifeboat --socket \S+ member rejoin$/m);
  }
  expect(await refused(scene, h1, 'member', 'start')).toMatchObject({ code: 'DATA_DIR_MISSING' });
  const rejoined = await lab.cli(h1, 'member', 'rejoin', '--yes');
  expect(rejoined.exitCode, `${rejoined.stdout}${rejoined.stderr}`).toBe(0);
  await expectContentsEverywhere(scene, held);
  expect(await readdir(h1.dataDir)).toContainEqual(expect.stringMatching(/^member\.before-rejoin-/));
});
