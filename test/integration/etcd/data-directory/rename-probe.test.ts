import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { probeRename } from '../../../../src/etcd/data-directory/rename-probe.ts';
import { sweepStaging } from '../../../../src/recovery/restore/old-data/set-aside.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

test('many probes of one directory can run at the same time, and leave nothing', async () => {
  await using directory = await temporaryDirectory();
  await mkdir(join(directory.path, 'member'));
  const probes = Array.from({ length: 200 }, () => probeRename(directory.path));
  expect((await Promise.allSettled(probes)).filter(({ status }) => status === 'rejected')).toEqual([]);
  expect(await readdir(directory.path)).toEqual(['member']);
});

test('the next start of the agent removes what a crash left of a probe, and nothing else', async () => {
  await using directory = await temporaryDirectory();
  const kept = ['member', 'member.before-20261123T150000Z-a1b2c3', 'member.probes'];
  const left = ['.lifeboat/member.probe-0a1b2c3d4e5f', 'member.probe', 'member.probe-0a1b2c3d4e5f'];
  for (const name of [...kept, ...left]) await mkdir(join(directory.path, name), { recursive: true });
  expect(await sweepStaging([directory.path], [])).toEqual(left.map((name) => join(directory.path, name)));
  expect(await readdir(directory.path)).toEqual(kept);
});
