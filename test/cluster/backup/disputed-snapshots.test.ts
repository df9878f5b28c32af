import { join } from 'node:path';
import { expect, test } from 'vitest';
import { databaseOf } from '../../../src/etcd/data-directory/paths.ts';
import { isDisputed } from '../../../src/formats/snapshot/snapshot-dispute.ts';
import { damageValue } from '../../support/etcd/damage.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, PATIENT, plan, putKeys, save, threeOf, type Scene } from '../restore-scene.ts';

async function disputedOn({ lab }: Scene, host: LabHost): Promise<string[]> {
  const { snapshots } = await lab.ask(host, 'snapshot.list', {});
  return snapshots.filter(isDisputed).map(({ id }) => id);
}

test('a snapshot that the other members contradict is marked, and is never the latest one', async () => {
  await using directory = await temporaryDirectory(MOUNTED);
  const offsite = { directory: { path: join(directory.path, 'copies') }, encryptTo: 'none' };
  await using scene = await openHealthyScene({
    hosts: 3,
    overrides: () => ({ snapshots: { keep: 1, copies: 0, offsite }, supervisor: { onAgentStop: 'stop' } }),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h3, 100);
  const sound = await save(scene, h3);
  await lab.stopAgent(h3, 'SIGTERM');
  await damageValue(databaseOf(h3.dataDir));
  await lab.startAgent(h3);
  await lab.untilHealthy();

  // Without a snapshot: h3 compares after its start, and tells h1.
  await expect.poll(() => lab.agentLog(h1), PATIENT).toContain('the members disagree');
  await putKeys(h3, 1, 'later-');
  const wrong = await save(scene, h3);

  await expect.poll(() => disputedOn(scene, h3), PATIENT).toEqual([wrong.id]);
  expect(wrong.revision).toBeGreaterThan(sound.revision);

  const warning = `${wrong.id} can have wrong keys: other members contradict it`;
  const path = join(directory.path, 'exported.db');
  expect((await lab.cli(h3, 'snapshot', 'export', wrong.id, path)).stderr).toContain(warning);
  expect((await lab.cli(h3, 'snapshot', 'push', wrong.id)).stderr).toContain(warning);

  // The other hosts are gone, and h3 forgets what it has in memory.
  await Promise.all([h1, h2].map((host) => lab.stopAgent(host, 'SIGKILL')));
  await lab.stopAgent(h3, 'SIGKILL');
  await lab.startAgent(h3);
  const alone = await save(scene, h3);

  expect(await disputedOn(scene, h3)).toEqual([alone.id]);
  expect((await lab.ask(h3, 'status', {})).snapshots.newestVerified?.id).toBe(sound.id);
  expect((await lab.cli(h3, 'snapshot', 'list')).stdout).toContain(`disputed: ${alone.id}`);
  await Promise.all([h1, h2].map((host) => lab.startAgent(host)));
  await expect
    .poll(async () => (await lab.ask(h1, 'status', {})).peers.map(({ state }) => state), PATIENT)
    .toEqual(['connected', 'connected']);
  const made = await plan(scene, h1, '--discard-current');
  expect(made.decided.snapshot.id).toBe(sound.id);
  expect(made.measured.warnings).toContainEqual(expect.stringContaining(`--snapshot ${alone.id}`));
});
