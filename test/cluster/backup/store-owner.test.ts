import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  advised,
  openHealthyScene,
  PATIENT,
  plan,
  refused,
  run,
  save,
  statusWithAdvice,
  type Scene,
} from '../restore-scene.ts';

const SECRET = 'the secret of production, which a practice host has, too';

/** A cluster with the settings of production. */
async function openCluster(directory: string, hosts: number): Promise<Scene> {
  const secretFile = join(directory, 'secret');
  await writeFile(secretFile, SECRET, { mode: 0o600 });
  const offsite = { directory: { path: join(directory, 'copies') }, encryptTo: 'none' };
  return await openHealthyScene({
    hosts,
    configure: ({ mesh, ...config }) => ({
      ...config,
      mesh: { ...mesh, secretFile },
      snapshots: { offsite },
    }),
  });
}

async function storeCopy(scene: Scene, host: LabHost, value: string): Promise<string> {
  await scene.lab.ctl(host, 'put', 'state', value);
  const { id } = await save(scene, host);
  await scene.lab.json(host, 'snapshot', 'push', id);
  return id;
}

async function offsiteCheckOf({ lab }: Scene, host: LabHost): Promise<string> {
  const { hosts } = await lab.ask(host, 'doctor', { all: false });
  return JSON.stringify(hosts[0]?.checks.filter(({ id }) => id === 'snapshots.offsite'));
}

async function problemsOf({ lab }: Scene, host: LabHost): Promise<string[]> {
  return ((await lab.ask(host, 'status', {})).problems ?? []).map(({ id }) => id);
}

async function wipe({ lab }: Scene, host: LabHost, ...paths: string[]): Promise<void> {
  await lab.stopAgent(host, 'SIGTERM');
  for (const path of paths) await rm(join(host.directory, path), { recursive: true });
  await lab.startAgent(host);
  await lab.untilHealthy();
}

test('a practice restore only reads, and after a take-over both clusters report the other', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  await using production = await openCluster(store.path, 1);
  const real = production.lab.host(0);
  const first = await storeCopy(production, real, 'production 1');
  const filesOfStore = async () => (await readdir(join(store.path, 'copies'), { recursive: true })).sort();
  const before = await filesOfStore();

  await using practice = await openCluster(store.path, 1);
  const spare = practice.lab.host(0);
  await practice.lab.json(spare, 'snapshot', 'fetch', 'latest');
  expect((await practice.lab.cli(spare, 'restore', 'plan', '--discard-current')).stderr).toContain(
    `--snapshot ${first} --discard-current --allow-foreign`,
  );
  const made = await plan(
    practice,
    spare,
    '--snapshot',
    first,
    '--discard-current',
    '--allow-foreign',
    '--no-test-restore',
  );
  expect((await run(practice, spare, made)).exitCode).toBe(0);
  await save(practice, spare);
  for (const command of [['push'], ['prune', '--offsite'], ['pin', first, '--offsite', '--reason', 'mine']]) {
    expect(await refused(practice, spare, 'snapshot', ...command)).toMatchObject({
      code: 'REMOTE_READ_ONLY',
      exitCode: 3,
    });
  }
  const command = 'lifeboat snapshot take-over-store';
  expect(await offsiteCheckOf(practice, spare)).toContain(command);
  expect((await statusWithAdvice(practice, spare)).stdout).toContain(advised(spare, command));
  const { problems = [] } = await practice.lab.ask(spare, 'cluster.status', {});
  expect(problems.map(({ id }) => id)).toEqual(['offsite-read-only']);
  expect(await filesOfStore()).toEqual(before);

  expect(await practice.lab.json(spare, 'snapshot', 'take-over-store')).toMatchObject({ wasReadOnly: true });
  expect(await readFile(join(spare.directory, 'state', 'audit.jsonl'), 'utf8')).toContain('store-taken-over');
  const drill = await storeCopy(practice, spare, 'practice');
  const planned = await plan(production, real, '--discard-current', '--no-test-restore');
  expect(JSON.stringify(planned)).not.toContain(drill);
  const last = await storeCopy(production, real, 'production 2');
  for (const [scene, host] of [
    [production, real],
    [practice, spare],
  ] as const) {
    expect(await offsiteCheckOf(scene, host)).toContain('A second cluster');
    expect(await problemsOf(scene, host)).toEqual(['offsite-shared']);
  }

  // Production is really lost. One new host has its cluster ID, and the other one has not.
  for (const [scene, host] of [
    [practice, spare],
    [production, real],
  ] as const) {
    await wipe(scene, host, 'state', 'etcd');
    const { stdout } = await scene.lab.cli(host, 'snapshot', 'fetch', 'latest');
    expect(stdout).toContain(`fetched ${last}`);
    expect(stdout).toContain('A second cluster');
    expect(stdout).not.toContain(drill);
    await expect.poll(() => problemsOf(scene, host), PATIENT).toEqual(['offsite-read-only']);
  }
});

variant('a cluster goes on after a restore, the loss of one state directory, and an upgrade', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  await using scene = await openCluster(store.path, 2);
  const [h1, h2] = [scene.lab.host(0), scene.lab.host(1)];
  await storeCopy(scene, h1, 'first');
  const made = await plan(scene, h1, '--discard-current', '--no-test-restore');
  expect((await run(scene, h1, made)).exitCode).toBe(0);
  await storeCopy(scene, h2, 'restored');

  await wipe(scene, h2, 'state');
  await expect.poll(() => offsiteCheckOf(scene, h2), PATIENT).toContain('not encrypted');
  await storeCopy(scene, h2, 'new state');

  // An earlier release leaves no claim, and here no peer can give one.
  await scene.lab.stopAgent(h2, 'SIGTERM');
  await scene.lab.stopAgent(h1, 'SIGTERM');
  await rm(join(h1.directory, 'state', 'offsite.json'));
  await scene.lab.startAgent(h1);
  await scene.lab.json(h1, 'snapshot', 'push');
  expect(await offsiteCheckOf(scene, h1)).not.toMatch(/second cluster|take-over-store/);
});
