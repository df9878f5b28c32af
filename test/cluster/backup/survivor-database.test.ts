import { open, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { databaseOf } from '../../../src/etcd/data-directory/paths.ts';
import type { ReachedPoint } from '../../../src/formats/log/point.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { isConfirmed } from '../../../src/formats/snapshot/snapshot-dispute.ts';
import { variant } from '../../support/all-cases.ts';
import { damageBranch } from '../../support/etcd/damage.ts';
import { putMany } from '../../support/etcd/put-many.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { expectProblem, problemIds, type } from '../health/shown-problems.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  loseMembers,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  run,
  save,
  threeOf,
  untilQuorumIsLost,
  type Scene,
} from '../restore-scene.ts';

type Plan = RestorePlan & { readonly point: ReachedPoint };

async function openWithSnapshot(): Promise<Scene> {
  const scene = await openHealthyScene({
    hosts: 3,
    overrides: () => ({ snapshots: { log: {} }, supervisor: { onAgentStop: 'stop' } }),
  });
  await putKeys(scene.lab.host(0), 1, 'first-');
  const isDone = async () => isConfirmed(await save(scene, scene.lab.host(0)));
  await expect.poll(isDone, PATIENT).toBe(true);
  return scene;
}

async function loseQuorum(scene: Scene): Promise<void> {
  await loseMembers(scene, scene.hosts.slice(1));
  await untilQuorumIsLost(scene, [scene.lab.host(0)]);
}

async function whileStopped(scene: Scene, host: LabHost, change: (path: string) => Promise<void>) {
  await scene.lab.stopAgent(host, 'SIGTERM');
  await change(databaseOf(host.dataDir));
  await scene.lab.startAgent(host);
  const peers = async () => (await scene.lab.ask(host, 'status', {})).peers.map(({ state }) => state);
  await expect.poll(peers, PATIENT).toEqual(['connected', 'connected']);
}

/** Changes each "sound" in the database file to "wrong", as a faulty disk could. */
async function spoilDatabase({ dataDir }: LabHost): Promise<void> {
  const path = databaseOf(dataDir);
  await expect.poll(() => readFile(path, 'latin1'), PATIENT).toContain('sound key');
  await using file = await open(path, 'r+');
  for (const { index } of (await readFile(path, 'latin1')).matchAll(/sound/g))
    await file.write('wrong', index);
}

/** Reads what the web page gets, up to the end of the first event with a text. */
async function firstEventOfPage({ monitoringUrl }: LabHost, text: string): Promise<string> {
  const { body } = await fetch(`${monitoringUrl}/events`);
  let received = '';
  for await (const chunk of body ?? []) {
    received += Buffer.from(chunk as Uint8Array).toString();
    if (received.includes(text) && received.endsWith('\n\n')) break;
  }
  return received;
}

async function proofOn({ lab }: Scene, host: LabHost): Promise<string | undefined> {
  return (await lab.ask(host, 'status', {})).proof?.outcome;
}

test('values that were wrong on the survivor are named, and the repair keeps later writes and leases', async () => {
  await using scene = await openWithSnapshot();
  const { lab } = scene;
  const [h1, h2] = threeOf(scene);
  const lease = /lease (\w+)/.exec(await lab.ctl(h1, 'lease', 'grant', '3600'))?.[1] ?? '';
  for (const key of ['deleted', 'kept', 'rewritten']) await lab.ctl(h1, 'put', key, 'sound value');
  await lab.ctl(h1, 'put', 'leased', 'sound value', '--lease', lease);
  await lab.ctl(h1, 'put', 'sound key', 'moved');
  await loseQuorum(scene);
  await spoilDatabase(h1);

  const made = (await plan(scene, h2)) as Plan;
  expect(made.point).toMatchObject({ member: 'h1', warnings: [] });
  expect(made.point.check?.summary).toContain('compared with a replay of the log after the restore');
  expect((await run(scene, h2, made)).view.phase).toBe('finished');
  await lab.ctl(h2, 'put', 'rewritten', 'later');
  await lab.ctl(h2, 'del', 'deleted');
  await expect.poll(() => proofOn(scene, h1), PATIENT).toBe('failed');
  await lab.stopAgent(h1, 'SIGKILL');
  await lab.startAgent(h1);

  const { keys, steps } = await expectProblem(scene, h1, 'restore-differs', 'restore.history');
  expect(keys?.join()).toMatch(/^kept,leased,sound.+key,wrong.+key$/);
  expect((await lab.cli(h2, 'status', '--all')).stdout).toMatch(/^ +leased$/m);
  expect(await firstEventOfPage(h2, 'restore-differs')).not.toContain('leased');
  expect(steps).toHaveLength(1);
  await lab.ctl(h2, 'put', 'kept', 'in the last moment');
  await type(h1, `${steps[0]?.command ?? ''} --yes`);

  const values = (await lab.ctl(h2, 'get', '', '--prefix')).split('\n');
  expect(values.filter((line) => line !== '')).toEqual([
    ...['first-000000', 'value of first-0', 'kept', 'in the last moment', 'leased', 'sound value'],
    ...['rewritten', 'later', 'sound key', 'moved'],
  ]);
  expect(await lab.ctl(h2, 'lease', 'timetolive', lease, '--keys')).toContain('leased');
  await expect.poll(() => problemIds(scene, h2), PATIENT).toEqual([]);
});

variant('the proof goes on after a restart without the old data, and --at now replays first', async () => {
  await using scene = await openWithSnapshot();
  const { lab } = scene;
  const [h1, h2] = threeOf(scene);
  await putMany({ endpoint: h1.clientUrl }, 300);
  await loseQuorum(scene);
  const contents = await contentsOf(scene, h1);
  expect(((await plan(scene, h1, '--at', 'now')) as Plan).point.member).toBeUndefined();

  const made = (await plan(scene, h1)) as Plan;
  expect(made.point.member).toBe('h1');
  await run(scene, h1, made);
  await lab.stopAgent(h1, 'SIGKILL');
  await lab.startAgent(h1);
  await lab.json(h1, 'restore', 'clean', made.decided.operation, '--yes');

  await expectContentsEverywhere(scene, contents);
  await expect.poll(() => proofOn(scene, h1), PATIENT).toBe('passed');
  expect((await lab.cli(h2, 'status', '--all')).stdout).toContain('compared with the log, and are equal.');

  // The result says nothing about the values of a later restore.
  await run(scene, h1, await plan(scene, h1, '--discard-current'));
  await expect.poll(() => proofOn(scene, h1), PATIENT).toBeUndefined();
});

variant('a snapshot that no other member confirmed does not hide a wrong value', async () => {
  await using scene = await openWithSnapshot();
  const [h1] = threeOf(scene);
  await scene.lab.ctl(h1, 'put', 'sound key', '');
  await loseQuorum(scene);
  await spoilDatabase(h1);
  await save(scene, h1);

  await run(scene, h1, await plan(scene, h1));

  await expect.poll(() => proofOn(scene, h1), PATIENT).toBe('failed');
});

variant('after damage to the database, the plain restore replays the log, and says why', async () => {
  await using scene = await openWithSnapshot();
  const [h1] = threeOf(scene);
  await putMany({ endpoint: h1.clientUrl }, 300, 1000);
  await loseQuorum(scene);
  const contents = await contentsOf(scene, h1);
  await whileStopped(scene, h1, damageBranch);

  const made = (await plan(scene, h1)) as Plan;

  expect(made.point.member).toBeUndefined();
  expect(made.measured.warnings.join()).toMatch(/does not use the database of h1|h1: /);
  await run(scene, h1, made);
  await expectContentsEverywhere(scene, contents);
});

variant('a survivor that lags gets the entries that the other hosts have', async () => {
  await using scene = await openWithSnapshot();
  const { lab } = scene;
  const [h1, h2] = threeOf(scene);
  await putKeys(h1, 1, 'second-');
  await lab.stopAgent(h1, 'SIGTERM');
  await expect.poll(() => lab.ctl(h2, 'put', 'third', ''), PATIENT).toContain('OK');
  await putMany({ endpoint: h2.clientUrl }, 50);
  const contents = await contentsOf(scene, h2);
  // This lets the agent of h2 read the end of its log.
  await lab.cli(h2, 'snapshot', 'fetch', '--at', 'now');
  await loseMembers(scene, scene.hosts.slice(1));
  await whileStopped(scene, h2, () => lab.startAgent(h1));

  const made = (await plan(scene, h2)) as Plan;

  expect(made.point).toMatchObject({ member: 'h1', warnings: [] });
  await run(scene, h2, made);
  await expectContentsEverywhere(scene, contents);
  await expect.poll(() => proofOn(scene, h1), PATIENT).toBe('passed');
});
