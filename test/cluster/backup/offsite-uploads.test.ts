import { expect, test } from 'vitest';
import type { AgentStatus } from '../../../src/formats/methods/control.ts';
import { startS3Server, whyNoS3Server } from '../../support/stores/s3-server.ts';
import { openHealthyScene, save, threeOf } from '../restore-scene.ts';

const skipped = whyNoS3Server();

test.skipIf(skipped !== undefined)(
  `a new snapshot reaches the bucket without a command ${skipped ?? ''}`,
  async () => {
    await using server = await startS3Server();
    await using scene = await openHealthyScene({
      hosts: 3,
      configure: (config) => ({
        ...config,
        snapshots: { offsite: { s3: server.settings, encryptTo: 'none' } },
      }),
    });
    const { lab } = scene;
    const [h1] = threeOf(scene);
    const { id } = await save(scene, h1);
    const offsiteOf = async () => (await lab.json<AgentStatus>(h1, 'status')).offsite;
    await expect.poll(offsiteOf, { timeout: 120_000, interval: 1000 }).toMatchObject({
      newestAt: expect.any(String) as string,
    });
    expect(await offsiteOf()).not.toHaveProperty('problem');
    const listed = await lab.json(h1, 'snapshot', 'list', '--offsite');
    expect(listed).toMatchObject({ copies: [{ id }], damaged: [] });
    const { hosts } = await lab.ask(h1, 'doctor', { all: false });
    const check = hosts[0]?.checks.find((found) => found.id === 'snapshots.offsite');
    expect(check).toMatchObject({
      status: 'warn',
      found: expect.stringContaining('not encrypted') as string,
    });
  },
);
