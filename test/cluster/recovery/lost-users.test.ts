import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { killForGood } from '../kill-for-good.ts';
import { etcdThatMayFail } from '../obstacles.ts';
import { openHealthyScene, plan, run, save } from '../restore-scene.ts';

test('a restore that turns authentication off says so, and a copy of the member keeps it', async () => {
  await using secrets = await temporaryDirectory();
  const passwordFile = join(secrets.path, 'password');
  await writeFile(passwordFile, 'secret', { mode: 0o600 });
  await using scene = await openHealthyScene({
    hosts: 1,
    etcdProgram: etcdThatMayFail,
    etcdFlags: ['--bcrypt-cost', '4'],
    overrides: () => ({ etcd: { auth: { user: 'root', passwordFile } } }),
  });
  const { lab } = scene;
  const h1 = lab.host(0);
  await lab.ctl(h1, 'put', 'a', 'b');
  await save(scene, h1);
  await lab.ctl(h1, 'user', 'add', 'root:secret');
  await lab.ctl(h1, 'user', 'grant-role', 'root', 'root');
  await lab.ctl(h1, 'auth', 'enable');
  await killForGood(scene);

  const { stdout } = await lab.cli(h1, 'restore', 'plan');
  expect(stdout).toMatch(/no keys, but `auth enable` .authentication is off.*users: 1 now, 0 in/);
  expect(stdout).toContain('--from-member h1');
  const copied = await plan(scene, h1, '--from-member', '--skip-hash-check', '--reason', 'users');
  expect(copied.decided.snapshot.authEnabled).toBe(true);
  expect(copied.measured.warnings.join()).not.toContain('Also lost');
});

variant('a finished restore reports the users that it lost', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const h1 = scene.lab.host(0);
  await save(scene, h1);
  await scene.lab.ctl(h1, 'user', 'add', 'app', '--no-password');

  const { view } = await run(scene, h1, await plan(scene, h1, '--discard-current', '--no-test-restore'));

  expect(view.lostAuth).toContain('users: 1 now, 0 in the snapshot');
  expect((await scene.lab.cli(h1, 'restore', 'status')).stdout).toContain(
    'no revisions, and changes of users',
  );
});

test('with --unsafe-no-fsync, a restore does not claim that nothing is lost', async () => {
  await using scene = await openHealthyScene({ hosts: 1, etcdFlags: ['--unsafe-no-fsync'] });
  const h1 = scene.lab.host(0);
  await scene.lab.ctl(h1, 'put', 'a', 'b');
  await save(scene, h1);
  const { view } = await run(scene, h1, await plan(scene, h1, '--discard-current', '--no-test-restore'));

  expect(view.lossUnknown).toContain('--unsafe-no-fsync');
});
