import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { LabHost } from '../../support/lab-cluster.ts';
import { openHealthyScene, PATIENT, putKeys, save, threeOf, type Scene } from '../restore-scene.ts';

/** An agent looks for missing copies soon after its start, and then every 30 minutes. */
async function restartAgent({ lab }: Scene, host: LabHost): Promise<void> {
  await lab.stopAgent(host, 'SIGKILL');
  await lab.startAgent(host);
}

async function storedOn({ lab }: Scene, host: LabHost): Promise<[string, string | undefined][]> {
  const { snapshots } = await lab.ask(host, 'snapshot.list', {});
  return snapshots.map(({ id, receivedFrom }) => [id, receivedFrom]);
}

test('two other hosts get the newest snapshot, and a host that lost its disk still sees it', async () => {
  await using scene = await openHealthyScene({
    hosts: 3,
    overrides: () => ({ snapshots: { copies: 2, keep: 1 } }),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 100);
  const ofH2 = await save(scene, h2);
  await putKeys(h1, 200);
  const first = await save(scene, h1);

  await Promise.all([restartAgent(scene, h2), restartAgent(scene, h3)]);

  // The copy does not push out the only snapshot that h2 keeps.
  await expect
    .poll(() => storedOn(scene, h2), PATIENT)
    .toEqual([
      [first.id, 'h1'],
      [ofH2.id, undefined],
    ]);
  await expect
    .poll(() => storedOn(scene, h3), PATIENT)
    .toEqual([[first.id, expect.stringMatching(/^h[12]$/)]]);
  expect((await lab.cli(h3, 'snapshot', 'verify', first.id)).exitCode).toBe(0);

  await putKeys(h1, 300);
  const second = await save(scene, h1);
  await restartAgent(scene, h3);
  await expect.poll(() => storedOn(scene, h3), PATIENT).toEqual([[second.id, 'h1']]);

  await lab.stopAgent(h1, 'SIGTERM');
  await rm(h1.dataDir, { recursive: true });
  await rm(join(h1.directory, 'state'), { recursive: true });
  await lab.startAgent(h1);

  await expect
    .poll(async () => (await lab.cli(h1, 'snapshot', 'list')).stdout, PATIENT)
    .toMatch(new RegExp(`^no snapshots in [^]*other hosts[^]*${second.id} .* h3\n`));
  await expect.poll(() => storedOn(scene, h1), PATIENT).toEqual([[second.id, 'h3']]);
});
