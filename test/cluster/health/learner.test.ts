import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeRecipients } from '../../support/age-recipients.ts';
import { variant } from '../../support/all-cases.ts';
import { startHeartbeatServer } from '../../support/heartbeat-server.ts';
import type { LabHost, LabOptions } from '../../support/lab-cluster.ts';
import { scrape } from '../../support/scrape.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { loseMembers, openHealthyScene, PATIENT, plan, putKeys, save, type Scene } from '../restore-scene.ts';

/** h1 founds the cluster alone, and h2 joins it. */
const joining: NonNullable<LabOptions['configure']> = (config, { name }) => {
  const command = (config['supervisor']?.['command'] as string[]).map((word, index, all) => {
    if (all[index - 1] === '--initial-cluster' && name === 'h1') return word.split(',')[0];
    return all[index - 1] === '--initial-cluster-state' && name === 'h2' ? 'existing' : word;
  });
  return { ...config, supervisor: { ...config['supervisor'], command } };
};

/** Opens a voter and a learner. Both agents store in `path`. */
async function openStandby(path: string, sections: Record<string, Record<string, unknown>>): Promise<Scene> {
  const offsite = {
    directory: { path: join(path, 'copies') },
    encryptTo: [(await makeRecipients()).recipients.classic],
  };
  const overrides = () => ({ ...sections, snapshots: { offsite, ...sections['snapshots'] } });
  const scene = await openHealthyScene({ hosts: 2, started: 1, configure: joining, overrides });
  return { ...scene, hosts: scene.lab.hosts };
}

async function addLearner(scene: Scene, voter: LabHost, learner: LabHost): Promise<void> {
  await putKeys(voter, 10);
  await save(scene, voter);
  await scene.lab.json(voter, 'snapshot', 'push');
  await scene.lab.ctl(voter, 'member', 'add', 'h2', '--learner', '--peer-urls', learner.peerUrl);
  await scene.lab.startAgent(learner);
}

/** Waits until the idle cluster is known to be well. */
async function expectWell({ lab }: Scene, asked: LabHost): Promise<void> {
  await using monitor = await startHeartbeatServer();
  const heartbeat = async () => (await lab.cli(asked, 'heartbeat', '--url-file', monitor.urlFile)).stdout;
  await expect.poll(heartbeat, PATIENT).toContain('Called the URL.');
  await expect
    .poll(() => lab.ask(asked, 'cluster.status', {}), PATIENT)
    .toMatchObject({
      headline: 'The cluster works: 1 of 1 voting member serves.',
      hosts: [{ member: 'leader' }, { member: 'learner', atRisk: { what: 'nothing' } }],
      proposals: [{ action: 'nothing' }],
    });
}

test('a learner is protected as long as a voting member proves it, and is no voter in a plan', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  const snapshots = { log: { everySeconds: 1 }, schedule: { cron: '0 0 1 1 *' } };
  await using scene = await openStandby(store.path, { snapshots });
  const { lab } = scene;
  const [voter, learner] = [lab.host(0), lab.host(1)];
  await addLearner(scene, voter, learner);

  await expectWell(scene, learner);
  const failed = async () =>
    (await lab.ask(learner, 'doctor', { all: false })).hosts[0]?.checks.filter(
      ({ status }) => status === 'fail',
    );
  await expect.poll(failed, PATIENT).toEqual([]);
  expect((await scrape(learner.monitoringUrl)).value('etcd_lifeboat_ready')).toBe(1);

  await loseMembers(scene, [voter]);
  await lab.stopAgent(voter, 'SIGTERM');
  expect(await lab.ask(learner, 'status', {})).toMatchObject({
    atRisk: { what: 'unknown' },
    recovery: { passed: false },
  });
  expect((await lab.ask(learner, 'cluster.status', {})).headline).toContain('h2 runs as a learner');
  const made = await plan(
    scene,
    learner,
    '--without',
    'h1',
    '--from-member',
    'h2',
    '--skip-hash-check',
    '--reason',
    'only the learner is left',
  );
  expect(made.measured.warnings.join()).toContain('h2 was a learner');
});

variant('without the log, a learner is protected too, and its promotion is noticed', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  await using scene = await openStandby(store.path, {});
  const { lab } = scene;
  const [voter, learner] = [lab.host(0), lab.host(1)];
  await addLearner(scene, voter, learner);
  await expectWell(scene, voter);

  await lab.ctl(voter, 'member', 'promote', (await lab.ask(learner, 'status', {})).etcd.memberId ?? '');

  await expect
    .poll(async () => (await lab.ask(learner, 'cluster.status', {})).headline, PATIENT)
    .toBe('The cluster works: 2 of 2 members serve.');
  expect(await save(scene, learner)).toMatchObject({ keyCount: 10 });
});

variant('a learner that refuses the login of its agent is known as a learner', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  const passwordFile = join(store.path, 'password');
  await writeFile(passwordFile, 'secret', { mode: 0o600 });
  const etcd = { auth: { user: 'root', passwordFile } };
  await using scene = await openStandby(store.path, { etcd, snapshots: { log: { everySeconds: 1 } } });
  const { lab } = scene;
  const [voter, learner] = [lab.host(0), lab.host(1)];
  await addLearner(scene, voter, learner);
  await lab.ctl(voter, 'user', 'add', 'root:secret');
  await lab.ctl(voter, 'user', 'grant-role', 'root', 'root');
  await lab.ctl(voter, 'auth', 'enable');

  await expectWell(scene, voter);
  const { hosts } = await lab.ask(learner, 'doctor', { all: false });
  expect(hosts[0]?.checks.filter(({ status }) => status === 'fail')).toEqual([]);
  expect((await scrape(learner.monitoringUrl)).value('etcd_lifeboat_etcd_up')).toBe(1);
});
