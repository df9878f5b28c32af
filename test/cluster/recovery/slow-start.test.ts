import { expect, test } from 'vitest';
import { workOf } from '../../../src/host/procfs/process-work.ts';
import { variant } from '../../support/all-cases.ts';
import { etcdThatMayFail, flags } from '../obstacles.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  runInBackground,
  save,
  untilPhase,
} from '../restore-scene.ts';

const TIMEOUT_MS = 6000;

test('a restore waits for an etcd that loads its data for longer than the timeout of the gate', async () => {
  await using scene = await openHealthyScene({
    hosts: 1,
    etcdProgram: etcdThatMayFail,
    overrides: () => ({ restore: { gateTimeoutSeconds: TIMEOUT_MS / 1000 } }),
  });
  const host = scene.lab.host(0);
  await putKeys(host, 100);
  const held = await contentsOf(scene, host);
  await save(scene, host);
  const made = await plan(scene, host, '--discard-current');
  await flags.loadsNewData(host).set();
  const ended = runInBackground(scene, host, made);
  await untilPhase(scene, host, made, 'verifying');
  const { pid = 0 } = (await scene.lab.ask(host, 'status', {})).etcd;
  await expect.poll(async () => (await workOf(pid))?.cpuMs, PATIENT).toBeGreaterThan(1.5 * TIMEOUT_MS);
  await flags.loadsNewData(host).clear();

  expect((await ended).view).toMatchObject({ phase: 'finished' });
  await expectContentsEverywhere(scene, held);
});

variant(
  'a restore is rolled back if etcd is busy and never responds',
  async () => {
    await using scene = await openHealthyScene({
      hosts: 1,
      etcdProgram: etcdThatMayFail,
      overrides: () => ({ restore: { gateTimeoutSeconds: TIMEOUT_MS / 1000 } }),
    });
    const host = scene.lab.host(0);
    await putKeys(host, 100);
    await save(scene, host);
    const made = await plan(scene, host, '--discard-current');
    await flags.loadsNewData(host).set();

    const { view } = await runInBackground(scene, host, made);

    expect(view).toMatchObject({ phase: 'rolled-back' });
    expect(view.failure?.message).toContain('raise `restore.gateTimeoutSeconds`');
  },
  300_000,
);
