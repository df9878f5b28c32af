import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import { freeze } from '../../support/host/freeze-process.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { loseMembers, openHealthyScene, PATIENT, plan, refused, save, threeOf } from '../restore-scene.ts';

test('a working cluster that refuses the password of the agents is not reported as lost', async () => {
  await using secrets = await temporaryDirectory();
  const passwordFile = join(secrets.path, 'password');
  await writeFile(passwordFile, 'old', { mode: 0o600 });
  await using scene = await openHealthyScene({
    hosts: 3,
    overrides: () => ({ etcd: { auth: { user: 'root', passwordFile } } }),
  });
  const [h1] = threeOf(scene);
  const snapshot = await save(scene, h1);
  await scene.lab.ctl(h1, 'user', 'add', 'root:new');
  await scene.lab.ctl(h1, 'user', 'grant-role', 'root', 'root');
  await scene.lab.ctl(h1, 'auth', 'enable');

  const refusal = await refused(scene, h1, 'restore', 'plan');
  expect(refusal).toMatchObject({ exitCode: 3, code: 'GUARD_QUORUM_UNKNOWN' });
  for (const { name } of scene.hosts) expect(refusal.message).toContain(`${name}: `);
  expect((await scene.lab.ask(h1, 'status', {})).etcd).not.toHaveProperty('hasQuorum');
  const { hosts } = await scene.lab.ask(h1, 'cluster.status', {});
  expect(hosts.map(({ member }) => member)).toEqual(['no answer', 'no answer', 'no answer']);
  const made = await plan(scene, h1, '--discard-current', '--snapshot', snapshot.id);
  expect(made.measured.quorum).toBe('unknown');
});

variant('an agent without peers does not restore while other members of its cluster run', async () => {
  await using scene = await openHealthyScene({
    hosts: 3,
    configure: (config) => ({ ...config, mesh: { ...config['mesh'], peers: [] } }),
  });
  const [h1, h2, h3] = threeOf(scene);
  await save(scene, h1);
  for (const host of [h2, h3]) await scene.lab.stopAgent(host, 'SIGKILL');
  await loseMembers(scene, [h1]);

  const refusal = await refused(scene, h1, 'restore', 'plan');
  expect(refusal).toMatchObject({ exitCode: 3, code: 'GUARD_QUORUM_UNKNOWN' });
  // The agent can have read the members before they had names.
  expect(refusal.message).toContain(`no agent answers for it, but ${h2.peerUrl} accepts connections`);
  // If h1 was the leader, etcd drops writes until the election.
  await expect.poll(() => scene.lab.ctl(h2, 'put', 'still', 'serving'), PATIENT).toBe('OK');
});

test('an etcd that runs and does not answer its agent can have quorum', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const h1 = scene.lab.host(0);
  await save(scene, h1);
  await freeze(await scene.lab.etcdPid(h1));

  expect(await refused(scene, h1, 'restore', 'plan')).toMatchObject({
    exitCode: 3,
    code: 'GUARD_QUORUM_UNKNOWN',
  });
  const { decided, measured } = await plan(scene, h1, '--discard-current');
  expect([decided.hosts[0]?.found, measured.quorum]).toEqual(['running', 'unknown']);
});
