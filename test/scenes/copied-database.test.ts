import { expect, test } from 'vitest';
import type { SnapshotManifest } from '../../src/formats/snapshot/snapshot-manifest.ts';
import {
  contentsOf,
  copy,
  expectContentsEverywhere,
  expectNewCluster,
  expectTidy,
  loseMembers,
  openHealthyScene,
  plan,
  putKeys,
  refused,
  run,
  threeOf,
  untilQuorumIsLost,
  type Scene,
} from '../cluster/restore-scene.ts';
import { freeze } from '../support/host/freeze-process.ts';
import type { LabHost } from '../support/lab-cluster.ts';

const KEYS = 5000;
const ANYWAY = ['--skip-hash-check', '--reason', 'no streamed snapshot exists'];

/** A member that answers would give a snapshot stream, and with it a hash. */
async function copyOfHungMember(scene: Scene, host: LabHost): Promise<SnapshotManifest> {
  const pid = await scene.lab.etcdPid(host);
  await freeze(pid);
  try {
    return await copy(scene, host);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
}

test('the copied database of a hung member has no hash and is restored only with --skip-hash-check', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, KEYS);
  const held = await contentsOf(scene, h2);
  const snapshot = await copyOfHungMember(scene, h2);
  await loseMembers(scene, [h1, h3]);
  await untilQuorumIsLost(scene, [h2]);

  // Asked of a host that does not hold it.
  expect(await refused(scene, h1, 'restore', 'plan', '--snapshot', snapshot.id)).toMatchObject({
    exitCode: 3,
    code: 'SNAPSHOT_UNVERIFIED',
  });
  const made = await plan(scene, h1, '--snapshot', snapshot.id, ...ANYWAY);
  const { exitCode, view } = await run(scene, h1, made);

  expect(view).toMatchObject({ phase: 'finished' });
  expect(exitCode).toBe(0);
  expect(snapshot).toMatchObject({ grade: 'raw', hasTrailer: false, method: 'plain-copy' });
  expect(made.decided).toMatchObject({ skipHashCheck: true, holders: ['h2'] });
  expect(held).toHaveLength(KEYS);
  await expectContentsEverywhere(scene, held);
  await expectNewCluster(scene, made, snapshot.clusterId ?? '');
  await expectTidy(scene);
});
