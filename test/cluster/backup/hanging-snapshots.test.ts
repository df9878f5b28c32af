import { mkdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hangingFile } from '../../support/host/hanging-file.ts';
import { sampleManifest } from '../../support/sample-manifest.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  expectNewCluster,
  expectTidy,
  loseMembers,
  openHealthyScene,
  plan,
  putKeys,
  refused,
  run,
  save,
  threeOf,
  untilQuorumIsLost,
} from '../restore-scene.ts';

test('a host whose snapshot directory hangs shows its status and takes part in a restore', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 300);
  const held = await contentsOf(scene, h1);
  const { clusterId = '' } = await save(scene, h2);
  const { snapshots } = await scene.lab.ask(h1, 'status', {});
  const stuck = join(snapshots.directory, sampleManifest().id);
  await mkdir(stuck);
  await using _hanging = await hangingFile(join(stuck, 'manifest.json'));

  const asked = await Promise.all(Array.from({ length: 8 }, () => scene.lab.ask(h1, 'status', {})));

  const problem = expect.stringContaining(
    `${snapshots.directory} on ${hostname()} does not respond`,
  ) as string;
  for (const status of asked) {
    expect(status.snapshots).toEqual({ directory: snapshots.directory, problem });
    expect(status.etcd.hasQuorum).toBe(true);
  }
  expect(await refused(scene, h1, 'snapshot', 'save')).toMatchObject({ code: 'DIRECTORY_UNRESPONSIVE' });
  const { hosts } = await scene.lab.ask(h1, 'doctor', { all: false });
  expect(hosts[0]?.checks.filter(({ status }) => status === 'fail').map(({ id }) => id)).toEqual([
    'restore.space',
    'snapshots.fresh',
    'snapshots.files',
    'snapshots.space',
    'snapshots.shared',
  ]);

  await loseMembers(scene, [h2, h3]);
  await untilQuorumIsLost(scene, [h1]);
  const made = await plan(scene, h2);

  expect(made.measured.warnings).toContainEqual(expect.stringMatching(/^h1: the snapshots on this host/));
  expect((await run(scene, h2, made)).view.phase).toBe('finished');
  await expectContentsEverywhere(scene, held);
  await expectNewCluster(scene, made, clusterId);
  await expectTidy(scene);
});
