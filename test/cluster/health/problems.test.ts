import { mkdir, readFile, rename, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { databaseOf } from '../../../src/etcd/data-directory/paths.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { variant } from '../../support/all-cases.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { damageValue } from '../../support/etcd/damage.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  run,
  save,
  threeOf,
  type Scene,
} from '../restore-scene.ts';
import {
  expectProblem,
  fillQuota,
  follow,
  problemIds,
  raiseAlarm,
  SMALL_QUOTA,
  type,
} from './shown-problems.ts';

const ROOT = ['--user', 'root:s3cret'];

async function enableAuth({ lab }: Scene): Promise<void> {
  const host = lab.host(0);
  await lab.ctl(host, 'user', 'add', 'root:s3cret');
  await lab.ctl(host, 'user', 'grant-role', 'root', 'root');
  await lab.ctl(host, 'auth', 'enable');
}

async function untilRepaired(scene: Scene, ...flags: string[]): Promise<void> {
  await expect.poll(() => problemIds(scene, scene.lab.host(0)), PATIENT).toEqual([]);
  for (const host of scene.hosts) await scene.lab.ctl(host, ...flags, 'put', 'written', 'again');
}

test('the printed commands end the alarm NOSPACE, with TLS, a password and a quote in a path', async () => {
  await using scratch = await temporaryDirectory();
  const keys = join(scratch.path, "the operator's keys");
  await mkdir(keys);
  const { caFile, certs } = await makeCertificates(keys, ['member']);
  const passwordFile = join(keys, 'password');
  await writeFile(passwordFile, 's3cret\n', { mode: 0o600 });
  const clientTls = { caFile, certFile: '', keyFile: '', ...certs['member'] };
  await using scene = await openHealthyScene({
    hosts: 3,
    clientTls,
    etcdFlags: [SMALL_QUOTA, '--bcrypt-cost=4'],
    overrides: ({ name }) => ({
      etcd: {
        auth: { user: 'root', passwordFile },
        tls: name === 'h2' ? { ...clientTls, serverName: 'member' } : clientTls,
      },
    }),
  });
  const [h1] = threeOf(scene);
  await enableAuth(scene);

  await fillQuota(scene, h1, ...ROOT);
  const problem = await expectProblem(scene, h1, 'alarm-nospace', 'etcd.alarms');
  expect(JSON.stringify(problem)).not.toContain('s3cret');
  expect((await scene.lab.ask(h1, 'cluster.status', {})).headline).toBe(
    'etcd refuses writes: alarm NOSPACE.',
  );
  await follow(scene, problem.steps);
  await untilRepaired(scene, ...ROOT);

  // One host alone knows a repair for all members.
  await fillQuota(scene, h1, ...ROOT);
  await follow(scene, (await scene.lab.ask(h1, 'status', {})).problems?.[0]?.steps ?? []);
  await untilRepaired(scene, ...ROOT);
});

test('a database above its quota is critical before etcd raises the alarm, and the agent writes nothing', async () => {
  await using scene = await openHealthyScene({ hosts: 1, etcdFlags: ['--quota-backend-bytes=4096'] });
  const { lab } = scene;
  const host = lab.host(0);
  const raftIndex = async () =>
    /"RaftIndex" : (\d+)/.exec(await lab.ctl(host, 'endpoint', 'status', '-w', 'fields'))?.[1];
  const before = await raftIndex();

  await expectProblem(scene, host, 'quota-full', 'etcd.quota');

  expect(Number(await raftIndex())).toBe(Number(before));
  await expect.poll(async () => (await fetch(`${host.monitoringUrl}/readyz`)).status, PATIENT).toBe(200);
  expect(await lab.ctl(host, 'alarm', 'list')).toBe('');
  await expect(lab.ctl(host, 'put', 'a', 'b')).rejects.toThrow('database space exceeded');
});

variant('the printed commands replace the member that the alarm CORRUPT names', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, h2] = threeOf(scene);
  await putKeys(h1, 10);
  const { memberId = '' } = (await scene.lab.ask(h2, 'status', {})).etcd;
  const endpoints = scene.hosts.map(({ clientUrl }) => clientUrl).join();
  await scene.lab.ctl(h1, '--endpoints', endpoints, 'move-leader', memberId);
  await raiseAlarm(scene, h2, 'CORRUPT');

  const { found, steps } = await expectProblem(scene, h1, 'alarm-corrupt', 'etcd.alarms');
  expect(found).toContain('member h2');
  await follow(scene, steps.slice(0, 2));
  // A removed leader still answers for a second, and a script types the next command sooner.
  expect((await scene.lab.ask(h2, 'member.plan', {})).plan.decided).toMatchObject({ remove: [], voters: 3 });
  await follow(scene, steps.slice(2));

  await untilRepaired(scene);
});

variant('the printed commands give a member that disagrees the data of the others', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const { lab } = scene;
  const [h1, , h3] = threeOf(scene);
  await putKeys(h3, 100);
  const contents = await contentsOf(scene, h3);
  await lab.stopAgent(h3, 'SIGTERM');
  await damageValue(databaseOf(h3.dataDir));
  await lab.startAgent(h3);

  const { hosts, steps } = await expectProblem(scene, h1, 'members-disagree', 'etcd.agreement');
  expect(hosts).toEqual(['h3']);
  await follow(scene, steps);

  await expectContentsEverywhere(scene, contents);
  await save(scene, h1);
  await untilRepaired(scene);
});

variant('the printed command ends a fork with the chosen data', async () => {
  await using scene = await openHealthyScene({ hosts: 2 });
  const { lab } = scene;
  const [h1, h2] = [lab.host(0), lab.host(1)];
  for (const host of [h1, h2]) await save(scene, host);
  const restoreAlone = async (host: LabHost, other: LabHost): Promise<void> => {
    await run(scene, host, await plan(scene, host, '--discard-current', '--without', other.name));
    await putKeys(host, 1, `only-on-${host.name}-`);
  };
  await lab.stopAgent(h2, 'SIGTERM');
  await restoreAlone(h1, h2);
  await lab.stopAgent(h1, 'SIGTERM');
  await lab.startAgent(h2);
  await restoreAlone(h2, h1);
  const chosen = await contentsOf(scene, h2);
  await lab.startAgent(h1);
  const choices = async () => (await lab.ask(h1, 'cluster.status', {})).problems?.[0]?.steps.length;
  await expect.poll(choices, PATIENT).toBe(2);

  const { steps } = await expectProblem(scene, h1, 'fork', 'restore.history');
  expect((await lab.cli(h1, 'status', '--all')).stdout).not.toContain('member rejoin');
  const planned = await type(h1, `${steps[1]?.command ?? ''} -o json | tail -n 1`);
  expect((await run(scene, h1, JSON.parse(planned) as RestorePlan)).view.phase).toBe('finished');

  await expectContentsEverywhere(scene, chosen);
  await untilRepaired(scene);
});

test('a broken audit log is seen without a new event, and its repair needs no restart', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const { lab } = scene;
  const host = lab.host(0);
  const path = join(host.directory, 'state', 'audit.jsonl');
  const { id } = await save(scene, host);
  await lab.json(host, 'snapshot', 'pin', id, '--reason', 'first');
  await writeFile(path, (await readFile(path, 'utf8')).replace('first', 'other'));

  const { steps } = await expectProblem(scene, host, 'audit-damaged', 'agent.audit');
  await expect(follow(scene, steps.slice(0, 1))).rejects.toThrow('line 1');
  await follow(scene, steps.slice(1));
  await untilRepaired(scene);
  await lab.json(host, 'snapshot', 'unpin', id);
  await type(host, 'lifeboat audit verify');

  await rename(path, `${path}.away`);
  await mkdir(path);
  await follow(scene, (await expectProblem(scene, host, 'audit-unwritable', 'agent.audit')).steps);
  await rmdir(path);
  await rename(`${path}.away`, path);
  await untilRepaired(scene);
});

variant('with two of three hosts off and a password, the first advice saves the survivor', async () => {
  await using secrets = await temporaryDirectory();
  const passwordFile = join(secrets.path, 'password');
  await writeFile(passwordFile, 's3cret', { mode: 0o600 });
  await using scene = await openHealthyScene({
    hosts: 3,
    etcdFlags: ['--bcrypt-cost=4'],
    overrides: () => ({ etcd: { auth: { user: 'root', passwordFile } } }),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await enableAuth(scene);
  await lab.ctl(h1, ...ROOT, 'put', 'a', 'b');
  await save(scene, h1);
  for (const host of [h2, h3]) await lab.stopAgent(host, 'SIGTERM');
  const status = () => lab.ask(h1, 'cluster.status', {});

  await expect
    .poll(async () => (await status()).headline, PATIENT)
    .toBe('h1 runs without quorum at revision 2. h2 and h3 do not answer.');
  const [first] = (await status()).proposals;
  expect(first).toMatchObject({ hosts: ['h1'], command: 'lifeboat snapshot copy' });
  expect(JSON.parse(await type(h1, `${first?.command ?? ''} -o json | tail -n 1`))).toMatchObject({
    manifest: { revision: 2 },
  });
  expect((await status()).proposals[0]).toMatchObject({ hosts: ['h2'] });
});
