import { readdir } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { PROBE_NAME } from '../../../src/backup/stores/s3/s3-probe.ts';
import type { ControlResult } from '../../../src/formats/methods/control.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { startS3Front, type Habits } from '../../support/stores/s3-front.ts';
import { startS3Server, whyNoS3Server } from '../../support/stores/s3-server.ts';
import { unfinishedUploads } from '../../support/stores/s3-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, save } from '../restore-scene.ts';

const skipped = whyNoS3Server();

test.skipIf(skipped !== undefined)(
  `doctor fails on all hosts while a proxy refuses the parts of a large copy ${skipped ?? ''}`,
  async () => {
    await using directory = await temporaryDirectory();
    const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
    await using server = await startS3Server();
    const habits: Habits = { onlyNew: true, maxBodyBytes: 1 << 20 };
    await using front = await startS3Front(server.port, habits, certs['s3']);
    const s3 = { ...server.settings, endpoint: front.endpoint, caFile };
    await using scene = await openHealthyScene({
      hosts: 3,
      configure: (config) => ({ ...config, snapshots: { offsite: { s3, encryptTo: 'none' } } }),
    });
    const { lab } = scene;
    const h1 = lab.host(0);
    const doctor = async () => {
      const { stdout } = await lab.cli(h1, '-o', 'json', 'doctor', '--all');
      const { hosts } = JSON.parse(stdout) as ControlResult<'doctor'>;
      return hosts.map(({ checks }) => checks.find(({ id }) => id === 'snapshots.offsite'));
    };
    // The copy of an almost empty cluster arrives, so only the check can find the limit.
    await save(scene, h1);
    await lab.json(h1, 'snapshot', 'push');
    const failed = { status: 'fail', found: expect.stringMatching(/status 413.*raise the limit/) as string };
    expect(await doctor()).toMatchObject([failed, failed, failed]);

    delete habits.maxBodyBytes;
    const passed = { status: 'warn', found: expect.stringContaining('not encrypted') as string };
    expect(await doctor()).toMatchObject([passed, passed, passed]);
    expect(await unfinishedUploads(server)).toEqual([]);
    const others = ['.sgwtmp', 'lifeboat.json', 'snapshots'];
    expect((await readdir(server.bucketDirectory)).filter((name) => !others.includes(name))).toEqual([
      PROBE_NAME,
    ]);
    expect(await lab.json(h1, 'snapshot', 'list', '--offsite')).toMatchObject({ damaged: [] });
  },
);
