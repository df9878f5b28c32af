import { expect, test } from 'vitest';
import { databaseOf } from '../../../src/etcd/data-directory/paths.ts';
import { isDisputed } from '../../../src/formats/snapshot-dispute.ts';
import { damageValue } from '../../support/etcd/damage.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { openHealthyScene, PATIENT, putKeys, save, threeOf, type Scene } from '../restore-scene.ts';

async function disputedOn({ lab }: Scene, host: LabHost): Promise<string[]> {
  const { snapshots } = await lab.ask(host, 'snapshot.list', {});
  return snapshots.filter(isDisputed).map(({ id }) => id);
}

test('a snapshot that the other members contradict is marked, and is never the latest one', async () => {
  await using scene = await openHealthyScene({
    hosts: 3,
    overrides: () => ({ snapshots: { keep: 1, copies: 0 }, supervisor: { onAgentStop: 'stop' } }),
  });
  const { lab } = scene;
  const [h1, , h3] = threeOf(scene);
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
});
