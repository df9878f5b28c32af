import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ControlResult } from '../../../src/formats/methods/control.ts';
import type { OperationPlan } from '../../../src/formats/recovery/plan.ts';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { etcdThatMayFail, flags } from '../obstacles.ts';
import {
  advised,
  clusterIdAt,
  contentsOf,
  expectContentsEverywhere,
  loseMembers,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  run,
  runUnwatched,
  save,
  threeOf,
  untilPhase,
  untilStopped,
  viewAt,
  type Scene,
} from '../restore-scene.ts';

type Released = ControlResult<'restore.release'>;

async function openScene(hosts: number, env: Readonly<Record<string, string>> = {}): Promise<Scene> {
  const scene = await openHealthyScene({
    hosts,
    env,
    etcdProgram: etcdThatMayFail,
    overrides: () => ({
      restore: { takeoverAfterSeconds: 0, peerGraceSeconds: 2, gateTimeoutSeconds: 20 },
    }),
  });
  await putKeys(scene.lab.host(0), 200);
  await save(scene, scene.lab.host(0));
  return scene;
}

/** Runs the release that the status of this host suggests. */
async function release(scene: Scene, host: LabHost, made: OperationPlan): Promise<Released> {
  const { operation } = made.decided;
  const offered = (await viewAt(scene, host, operation))?.next.find((line) => line.includes('release'));
  expect(offered).toMatch(new RegExp(`^lifeboat restore release ${operation}  #`));
  const released = await scene.lab.json<Released>(host, 'restore', 'release', '--yes');
  await expectReleased(scene, host, operation);
  return released;
}

async function expectReleased(scene: Scene, host: LabHost, operation: string): Promise<void> {
  expect(await viewAt(scene, host, operation)).toMatchObject({ phase: 'released' });
  expect((await scene.lab.ask(host, 'status', {})).etcd.heldBy).toBeUndefined();
}

/** Every command in the status must be accepted. `restore clean` removes everything that is left. */
async function expectCleanable(scene: Scene, host: LabHost, operation: string): Promise<void> {
  const next = (await viewAt(scene, host, operation))?.next ?? [];
  expect(next.map((line) => line.replace(/ *#.*/, ''))).toEqual([`lifeboat restore clean ${operation}`]);
  await scene.lab.json(host, 'restore', 'clean', operation, '--yes');
  expect((await viewAt(scene, host, operation))?.next).toEqual([]);
  expect((await readdir(host.dataDir)).filter((name) => name !== 'member')).toEqual([]);
}

test('all hosts are released when the old data does not start after a rollback, and a new restore works', async () => {
  await using scene = await openScene(3);
  const [h1, h2] = threeOf(scene);
  const held = await contentsOf(scene, h1);
  const made = await plan(scene, h1, '--discard-current');
  for (const host of scene.hosts) await flags.refusesNewData(host).set();
  for (const host of scene.hosts) await flags.refusesOldData(host).set();
  const ended = await run(scene, h1, made);
  expect(ended).toMatchObject({ exitCode: 5, view: { phase: 'stuck' } });

  for (const host of scene.hosts) {
    await untilPhase(scene, host, made, 'stuck');
    const released = await release(scene, host, made);
    expect(released).toMatchObject({ release: { data: { holds: 'before' }, etcd: 'starts' } });
    expect(released.startProblem).toContain('told to refuse the old data');
  }

  for (const host of scene.hosts) {
    await flags.refusesNewData(host).clear();
    await flags.refusesOldData(host).clear();
  }
  await scene.lab.untilHealthy();
  await expectContentsEverywhere(scene, held);
  for (const host of scene.hosts) await expectCleanable(scene, host, made.decided.operation);
  const again = await plan(scene, h2, '--discard-current');
  expect(await run(scene, h2, again)).toMatchObject({ exitCode: 0, view: { phase: 'finished' } });
});

variant(
  'the last host of a cluster is released without its peers, and a returning coordinator cannot take it back',
  async () => {
    await using scene = await openScene(3);
    const [h1, h2, h3] = threeOf(scene);
    const made = await plan(scene, h1, '--discard-current');
    await flags.waitsOnNewData(h3).set();
    runUnwatched(scene, h1, made);
    await untilPhase(scene, h1, made, 'verifying');
    for (const host of [h1, h3]) await scene.lab.stopAgent(host, 'SIGKILL');

    const released = await scene.lab.json<Released>(h2, 'restore', 'release', '--yes');
    expect(released.release).toMatchObject({ data: { holds: 'new' }, etcd: 'keeps running' });
    await expectReleased(scene, h2, made.decided.operation);

    await flags.waitsOnNewData(h3).clear();
    for (const host of [h1, h3]) await scene.lab.startAgent(host);
    // The coordinator continues with the majority that is left.
    for (const host of [h1, h3]) await untilPhase(scene, host, made, 'finished');
    await expectReleased(scene, h2, made.decided.operation);
    await scene.lab.untilHealthy();
    expect(await clusterIdAt(scene, h2)).toBe(await clusterIdAt(scene, h1));
  },
);

variant('a host with an unreadable journal is released, also after a restart of the agent', async () => {
  await using scene = await openScene(1);
  const host = scene.lab.host(0);
  const made = await plan(scene, host, '--discard-current');
  const { operation } = made.decided;
  await flags.waitsOnNewData(host).set();
  runUnwatched(scene, host, made);
  await untilPhase(scene, host, made, 'verifying');
  await scene.lab.stopAgent(host, 'SIGKILL');
  const { journal, bytes } = await damageJournal(host, operation);
  await scene.lab.startAgent(host);
  expect(await viewAt(scene, host, operation)).toMatchObject({
    phase: 'stuck',
    failure: { code: 'JOURNAL_DAMAGED' },
  });
  await flags.waitsOnNewData(host).clear();

  expect((await release(scene, host, made)).release.data).toMatchObject({ holds: 'new' });
  await scene.lab.untilHealthy();
  expect(bytes.equals(await readFile(journal))).toBe(true);
  await scene.lab.stopAgent(host, 'SIGTERM');
  await scene.lab.startAgent(host);
  await expectReleased(scene, host, operation);
  await scene.lab.untilHealthy();
  await expectCompletable(scene, host, operation);
  await expectCleanable(scene, host, operation);
});

async function damageJournal(host: LabHost, operation: string) {
  const journal = join(host.directory, 'state', 'operations', operation, 'journal');
  const bytes = (await readFile(journal)).fill(0, 20, 30);
  await writeFile(journal, bytes);
  return { journal, bytes };
}

/** A crash before the hold was removed: a repeated release completes the first one. */
async function expectCompletable(scene: Scene, host: LabHost, operation: string): Promise<void> {
  const { lab } = scene;
  const state = join(host.directory, 'state');
  const record = join(state, 'operations', operation, 'release.json');
  const pid = await lab.etcdPid(host);
  await lab.stopAgent(host, 'SIGKILL');
  const text = await readFile(record, 'utf8');
  await writeFile(record, text.replace('"isDone": true', '"isDone": false'));
  await writeFile(join(state, 'hold'), JSON.stringify({ operation }));
  process.kill(pid, 'SIGKILL');
  await lab.startAgent(host);
  expect((await viewAt(scene, host, operation))?.next).toEqual([
    `lifeboat restore release ${operation}  # the release was interrupted; this completes it`,
  ]);
  await lab.json(host, 'restore', 'release', operation, '--yes');
  await expectReleased(scene, host, operation);
  await lab.untilHealthy();
}

variant(
  'etcd stays stopped on half swapped data, and starts after the old data was moved back by hand',
  async () => {
    await using scene = await openScene(1, { LIFEBOAT_CRASH_AT: 'after committing/set-aside-member/done' });
    const { lab } = scene;
    const host = lab.host(0);
    const held = await contentsOf(scene, host);
    const made = await plan(scene, host, '--discard-current');
    const { operation } = made.decided;
    runUnwatched(scene, host, made);
    const [member, before] = ['member', `member.before-${operation}`].map((name) => join(host.dataDir, name));
    await expect.poll(() => lab.ask(host, 'status', {}).catch(() => undefined), PATIENT).toBeUndefined();
    await damageJournal(host, operation);
    await lab.startAgent(host);

    const { exitCode, stdout, stderr } = await lab.cli(host, 'restore', 'release', '--yes');

    expect(exitCode).toBe(0);
    expect(stderr).toContain(`kept      ${before}: the data from before the operation`);
    expect(stdout).toContain(`etcd      stays stopped: ${member} has no complete data`);
    expect(stdout).toContain(
      `# if the cluster has quorum on the other hosts\n  ${advised(host, 'lifeboat member rejoin')}\n`,
    );
    expect(await lab.etcdPid(host)).toBe(0);
    const move = `cd ${host.dataDir} && mv member.before-${operation} member`;
    const [next = ''] = (await viewAt(scene, host, operation))?.next ?? [];
    expect(next).toMatch(`${move} && lifeboat restore release ${operation}  # returns`);
    await rename(before ?? '', member ?? '');
    await lab.json(host, 'restore', 'release', operation, '--yes');
    await lab.untilHealthy();
    expect(await contentsOf(scene, host)).toEqual(held);
  },
);

variant('a host on which a rename always fails is released, and keeps all data', async () => {
  await using scene = await openScene(1);
  const host = scene.lab.host(0);
  const held = await contentsOf(scene, host);
  const made = await plan(scene, host, '--discard-current');
  const { operation } = made.decided;
  const obstacle = join(host.dataDir, `member.before-${operation}`);
  await mkdir(join(obstacle, 'foreign'), { recursive: true });
  expect(await run(scene, host, made)).toMatchObject({ exitCode: 5, view: { phase: 'stuck' } });
  await untilStopped(scene, host);

  const { release: released } = await release(scene, host, made);

  expect(released.left.map(({ path }) => path)).toContain(obstacle);
  await scene.lab.untilHealthy();
  expect(await contentsOf(scene, host)).toEqual(held);
  await expect.poll(async () => (await scene.lab.ask(host, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
});

variant('a rejoin that cannot end is given up, and can be repeated later', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await loseMembers(scene, [h3]);
  await expect.poll(async () => (await lab.ask(h2, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
  const { plan: made } = await lab.ask(h3, 'member.plan', {});
  const joining = lab.ask(h3, 'member.join', { planHash: made.hash, requestedBy: 'test' });
  joining.catch(() => undefined);
  const record = join(h3.directory, 'state', 'join.json');
  await expect
    .poll(() => readFile(record, 'utf8').catch(() => ''), { ...PATIENT, interval: 5 })
    .toContain('"remove-members"');
  const pids = [await lab.etcdPid(h1), await lab.etcdPid(h2)];
  for (const pid of pids) process.kill(pid, 'SIGSTOP');

  const released = await lab.json<Released>(h3, 'restore', 'release', '--yes');

  expect(released.release).toMatchObject({ operation: made.id, kind: 'rejoin' });
  await expect(joining).rejects.toMatchObject({ code: 'CANCELLED' });
  await expect.poll(async () => (await lab.ask(h3, 'status', {})).fence, PATIENT).toBeUndefined();
  for (const pid of pids) process.kill(pid, 'SIGCONT');
  await expect.poll(async () => (await lab.ask(h2, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
  await lab.json(h3, 'member', 'rejoin', '--yes');
  await lab.untilHealthy();
});

test('a hold without a restore is removed, and etcd starts', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const { lab } = scene;
  const host = lab.host(0);
  await writeFile(join(host.directory, 'state', 'hold'), '');
  process.kill(await lab.etcdPid(host), 'SIGKILL');
  await untilStopped(scene, host);
  const released = await lab.json<Released>(host, 'restore', 'release', '--yes');
  expect(released).toMatchObject({ release: { kind: 'hold', etcd: 'starts' }, next: [] });
  await lab.untilHealthy();
  const { exitCode, stdout } = await lab.cli(host, '-o', 'json', 'restore', 'release', '--yes');
  expect([exitCode, stdout]).toEqual([1, expect.stringContaining('OPERATION_UNKNOWN')]);
});
