import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { OperationPlan } from '../../../src/formats/recovery/plan.ts';
import type { TestRestoreResult } from '../../../src/formats/snapshot/snapshot-results.ts';
import { variant } from '../../support/all-cases.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  clusterIdAt,
  etcdPids,
  loseMembers,
  openHealthyScene,
  plan,
  planUndo,
  run,
  save,
  threeOf,
  type Scene,
} from '../restore-scene.ts';

async function expectRejected(scene: Scene, made: OperationPlan, words: string): Promise<void> {
  const pids = await etcdPids(scene);
  const { exitCode, view } = await run(scene, scene.lab.host(0), made);
  expect(view).toMatchObject({
    phase: 'aborted',
    failure: { code: 'RESTORE_LOGIN_REJECTED', message: expect.stringContaining(words) as string },
  });
  expect(exitCode).toBe(7);
  expect(await etcdPids(scene)).toEqual(pids);
}

test('a restore and an undo stop no etcd if the password has changed since, and work with the old password', async () => {
  await using files = await temporaryDirectory();
  const passwordFile = join(files.path, 'password');
  await writeFile(passwordFile, 'spring\n');
  await using scene = await openHealthyScene({
    hosts: 3,
    overrides: () => ({ etcd: { auth: { user: 'root', passwordFile } } }),
  });
  const [h1] = threeOf(scene);
  await scene.lab.ctl(h1, 'put', 'key', 'old');
  await scene.lab.ctl(h1, 'user', 'add', 'root:spring');
  await scene.lab.ctl(h1, 'user', 'grant-role', 'root', 'root');
  await scene.lab.ctl(h1, 'auth', 'enable');
  const { id } = await save(scene, h1);
  await scene.lab.ctl(h1, '--user', 'root:spring', 'put', 'key', 'new');
  const oldId = await clusterIdAt(scene, h1);

  await writeFile(passwordFile, 'summer\n');
  const tested = await scene.lab.json<TestRestoreResult>(h1, 'snapshot', 'test-restore', id);
  expect(tested).toMatchObject({
    manifest: { grade: 'booted' },
    warnings: [expect.stringContaining('password of user root') as string],
  });
  const made = await plan(scene, h1, '--discard-current');
  // Without a login, the test restore could not run the checks of the gate.
  expect(made.decided.testRestore).toMatchObject({ action: 'run' });
  await expectRejected(scene, made, 'password of user root');
  expect(await clusterIdAt(scene, h1)).toBe(oldId);

  await writeFile(passwordFile, 'spring\n');
  const restored = await plan(scene, h1, '--discard-current');
  expect((await run(scene, h1, restored)).view.phase).toBe('finished');
  const asRoot = ['--user', 'root:spring'];
  expect(await scene.lab.ctl(h1, ...asRoot, 'get', 'key', '--print-value-only')).toBe('old');

  await writeFile(passwordFile, 'summer\n');
  const undo = await planUndo(scene, h1, restored.decided.operation);
  await expectRejected(scene, undo, 'the set-aside data has etcd authentication enabled');
  await writeFile(passwordFile, 'spring\n');
  const again = await planUndo(scene, h1, restored.decided.operation);
  expect((await run(scene, h1, again)).view.phase).toBe('finished');
  expect(await scene.lab.ctl(h1, ...asRoot, 'get', 'key', '--print-value-only')).toBe('new');
});

variant(
  'a member rejoins a cluster that needs a password, although a learner refuses every login',
  async () => {
    await using files = await temporaryDirectory();
    const passwordFile = join(files.path, 'password');
    await writeFile(passwordFile, 'spring');
    await using scene = await openHealthyScene({
      hosts: 3,
      etcdFlags: ['--bcrypt-cost', '4'],
      overrides: () => ({ etcd: { auth: { user: 'root', passwordFile } } }),
    });
    const [h1, , h3] = threeOf(scene);
    await scene.lab.ctl(h1, 'user', 'add', 'root:spring');
    await scene.lab.ctl(h1, 'user', 'grant-role', 'root', 'root');
    await scene.lab.ctl(h1, 'auth', 'enable');
    await loseMembers(scene, [h3]);

    const { exitCode, stderr } = await scene.lab.cli(h3, 'member', 'rejoin', '--yes');
    expect(exitCode === 0 || stderr).toBe(true);
    await scene.lab.ctl(h3, '--user', 'root:spring', 'put', 'key', 'value');
  },
);
