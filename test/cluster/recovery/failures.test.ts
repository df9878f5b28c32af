import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { variant } from '../../support/all-cases.ts';
import { freeze } from '../../support/host/freeze-process.ts';
import { processesNaming, type LabHost } from '../../support/lab-cluster.ts';
import { etcdThatMayFail, etcdThatWaits, flags } from '../obstacles.ts';
import {
  clusterIdAt,
  contentsOf,
  etcdPids,
  expectContentsEverywhere,
  expectNewCluster,
  expectPhaseEverywhere,
  expectTidy,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  runInBackground,
  runUnwatched,
  save,
  threeOf,
  untilPhase,
  viewAt,
  type Scene,
} from '../restore-scene.ts';

const KEYS = 1000;

/** A cluster that works and has a snapshot on h1: whatever fails, it must go on working. */
async function openLivingScene(): Promise<Scene> {
  const scene = await openHealthyScene({
    hosts: 3,
    etcdProgram: etcdThatMayFail,
    overrides: (host) => ({
      etcd: { binary: etcdThatWaits(host) },
      restore: { peerGraceSeconds: 5, gateTimeoutSeconds: 30 },
    }),
  });
  await putKeys(scene.lab.host(0), KEYS);
  return scene;
}

async function untilTestRestoreWaits(host: LabHost): Promise<void> {
  await expect.poll(() => flags.testRestoreReached(host).isSet(), PATIENT).toBe(true);
}

async function flipOneByte(path: string): Promise<void> {
  const file = await open(path, 'r+');
  try {
    const at = Math.floor((await file.stat()).size / 2);
    const byte = Buffer.alloc(1);
    await file.read(byte, 0, 1, at);
    await file.write(Buffer.from([(byte[0] ?? 0) ^ 0x01]), 0, 1, at);
  } finally {
    await file.close();
  }
}

test('one flipped byte in the stored snapshot aborts the restore before any etcd is stopped', async () => {
  await using scene = await openLivingScene();
  const [h1, h2] = threeOf(scene);
  const snapshot = await save(scene, h1);
  const held = await contentsOf(scene, h1);
  const [pids, oldId] = [await etcdPids(scene), await clusterIdAt(scene, h1)];
  const made = await plan(scene, h2, '--discard-current');
  const { snapshots } = await scene.lab.ask(h1, 'snapshot.list', {});
  for (const { path } of snapshots) await flipOneByte(path);

  const { exitCode, view } = await run(scene, h2, made);

  expect(view).toMatchObject({ phase: 'aborted' });
  // Whoever is first says it: the host whose file it is, or one that may not fetch it any more.
  expect(['SNAPSHOT_HASH_MISMATCH', 'STORAGE_CORRUPTED']).toContain(view.failure?.code);
  expect(exitCode).toBe(7);
  expect(await etcdPids(scene)).toEqual(pids);
  expect(await clusterIdAt(scene, h1)).toBe(oldId);
  await expectContentsEverywhere(scene, held);
  await expectTidy(scene);
  expect((await scene.lab.ask(h1, 'snapshot.list', {})).snapshots).toMatchObject([
    { id: snapshot.id, grade: 'failed' },
  ]);
  expect(await refused(scene, h2, 'restore', 'plan', '--discard-current')).toMatchObject({
    exitCode: 3,
    code: 'NO_SNAPSHOT',
  });
  expect(
    await refused(scene, h2, 'restore', 'plan', '--discard-current', '--snapshot', snapshot.id),
  ).toMatchObject({
    exitCode: 3,
    code: 'SNAPSHOT_HASH_MISMATCH',
  });
});

variant('an agent that is killed while it prepares aborts the restore, and nothing was stopped', async () => {
  await using scene = await openLivingScene();
  const [h1, h2] = threeOf(scene);
  await save(scene, h2);
  const held = await contentsOf(scene, h1);
  const pids = await etcdPids(scene);
  const made = await plan(scene, h1, '--discard-current');
  await flags.testRestoreWaits(h2).set();
  const running = runInBackground(scene, h1, made);
  await untilTestRestoreWaits(h2);

  await scene.lab.stopAgent(h2, 'SIGKILL');
  const { exitCode, view } = await running;

  expect(view).toMatchObject({ phase: 'aborted', failure: { code: 'PEER_UNREACHABLE' } });
  expect(exitCode).toBe(7);
  await scene.lab.startAgent(h2);
  await expectPhaseEverywhere(scene, made, 'aborted');
  // The etcd of the test restore would go on by itself.
  await expect.poll(() => processesNaming(join(h2.directory, 'state', 'snapshots')), PATIENT).toEqual([]);
  await expectTidy(scene);
  expect(await etcdPids(scene)).toEqual(pids);
  await expectContentsEverywhere(scene, held);
});

variant(
  'a coordinator that is killed while hosts prepare ends its operation in an abort when it is back',
  async () => {
    await using scene = await openLivingScene();
    const [h1, h2] = threeOf(scene);
    await save(scene, h2);
    const held = await contentsOf(scene, h1);
    const pids = await etcdPids(scene);
    const made = await plan(scene, h1, '--discard-current');
    await flags.testRestoreWaits(h2).set();
    runUnwatched(scene, h1, made);
    await untilTestRestoreWaits(h2);

    await scene.lab.stopAgent(h1, 'SIGKILL');
    await scene.lab.startAgent(h1);

    await expectPhaseEverywhere(scene, made, 'aborted');
    await expectTidy(scene);
    expect(await etcdPids(scene)).toEqual(pids);
    await expectContentsEverywhere(scene, held);
  },
);

variant(
  'a coordinator that is killed after the decision completes its operation when it is back',
  async () => {
    await using scene = await openLivingScene();
    const [h1, h2] = threeOf(scene);
    await save(scene, h1);
    const held = await contentsOf(scene, h1);
    const oldId = (await clusterIdAt(scene, h1)) ?? '';
    const made = await plan(scene, h1, '--discard-current');
    await flags.waitsOnNewData(h2).set();
    runUnwatched(scene, h1, made);
    await untilPhase(scene, h1, made, 'verifying');

    await scene.lab.stopAgent(h1, 'SIGKILL');
    await scene.lab.startAgent(h1);
    await flags.waitsOnNewData(h2).clear();

    await expectPhaseEverywhere(scene, made, 'finished');
    await expectContentsEverywhere(scene, held);
    await expectNewCluster(scene, made, oldId);
    await expectTidy(scene);
  },
);

variant('an abort waits for an etcd that is still being stopped, and starts it again', async () => {
  await using scene = await openLivingScene();
  const [h1, h2] = threeOf(scene);
  await save(scene, h1);
  const held = await contentsOf(scene, h1);
  const made = await plan(scene, h1, '--discard-current');
  const slow = await scene.lab.etcdPid(h2);
  // It will see that it was asked to stop when it goes on.
  await freeze(slow);
  const running = runInBackground(scene, h1, made);
  await expect.poll(async () => (await hostIn(scene, h2, made))?.step, PATIENT).toBe('stop');

  const aborting = scene.lab.cli(h1, 'restore', 'abort');
  await expect.poll(async () => (await hostIn(scene, h2, made))?.phase, PATIENT).toBe('aborting');
  process.kill(slow, 'SIGCONT');

  expect((await running).view).toMatchObject({ phase: 'aborted', failure: { code: 'RESTORE_ABORTED' } });
  expect((await aborting).exitCode).toBe(0);
  await expectPhaseEverywhere(scene, made, 'aborted');
  await expectTidy(scene);
  await scene.lab.untilHealthy();
  expect(await scene.lab.etcdPid(h2)).not.toBe(slow);
  await expectContentsEverywhere(scene, held);
});

async function hostIn(scene: Scene, host: LabHost, made: RestorePlan) {
  const view = await viewAt(scene, host, made.decided.operation);
  return view?.hosts.find(({ agent }) => agent === host.name);
}
