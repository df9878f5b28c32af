import { once } from 'node:events';
import { open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import {
  advised,
  clusterIdAt,
  contentsOf,
  expectRestartedByItsAgent,
  loseMembers,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  save,
  statusWithAdvice,
  threeOf,
  untilStopped,
  type Refusal,
  type Scene,
} from '../restore-scene.ts';

async function fenceAt({ lab }: Scene, host: LabHost) {
  const { fence, etcd } = await lab.ask(host, 'status', {});
  return { state: fence?.state, process: etcd.process };
}

async function metricAt(host: LabHost, name: string): Promise<string | undefined> {
  const text = await (await fetch(`${host.monitoringUrl}/metrics`)).text();
  return new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1];
}

test('a host that missed a restore is fenced when it comes back, and rejoins the cluster when it is told to', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 300);
  await save(scene, h1);
  const oldId = await clusterIdAt(scene, h1);
  await scene.lab.stopAgent(h3, 'SIGTERM');
  const made = await plan(scene, h1, '--discard-current', '--without', 'h3');
  expect(made.decided.supersedes?.memberIds).toHaveLength(3);
  expect((await run(scene, h1, made)).exitCode).toBe(0);
  await putKeys(h2, 100, 'later-');
  const newId = (await clusterIdAt(scene, h1)) ?? '';

  await scene.lab.startAgent(h3);

  await expect.poll(() => fenceAt(scene, h3), PATIENT).toEqual({ state: 'superseded', process: 'stopped' });
  const { fence } = await scene.lab.ask(h3, 'status', {});
  expect(fence).toMatchObject({
    operations: [made.decided.operation],
    clusterId: oldId,
    newClusterId: newId,
    next: ['lifeboat member rejoin'],
  });
  expect((await statusWithAdvice(scene, h3)).stdout).toContain(advised(h3, 'lifeboat member rejoin'));
  expect(await metricAt(h3, 'etcd_lifeboat_fenced')).toBe('1');
  expect(await metricAt(h1, 'etcd_lifeboat_fenced')).toBe('0');
  const ready = await fetch(`${h3.monitoringUrl}/readyz`);
  expect([ready.status, await ready.text()]).toEqual([
    503,
    expect.stringContaining('[-]fence: the member is fenced'),
  ]);

  await scene.lab.stopAgent(h3, 'SIGKILL');
  await scene.lab.startAgent(h3);
  await expect.poll(() => fenceAt(scene, h3), PATIENT).toEqual({ state: 'superseded', process: 'stopped' });
  const log = await readFile(join(h3.directory, 'agent.log'), 'utf8');
  expect(log.match(/etcd started/g)).toHaveLength(2);

  const unasked = await refused(scene, h3, 'member', 'rejoin');
  expect(unasked).toMatchObject({ exitCode: 2, code: 'USAGE' });
  const { exitCode, stdout, stderr } = await scene.lab.cli(h3, 'member', 'rejoin', '--yes');

  expect([exitCode, stderr]).toEqual([0, expect.any(String)]);
  expect(stdout).toContain(`voting member`);
  await expectThreeMembers(scene, newId);
  expect(await fenceAt(scene, h3)).toEqual({ state: undefined, process: 'running' });
  const held = await contentsOf(scene, h1);
  expect(held).toHaveLength(400);
  await expect.poll(() => contentsOf(scene, h3), PATIENT).toEqual(held);
  expect((await readdir(h3.dataDir)).filter((name) => name.startsWith('member'))).toEqual([
    'member',
    expect.stringMatching(/^member\.before-rejoin-/),
  ]);
  expect(await refused(scene, h3, 'member', 'rejoin')).toMatchObject({ exitCode: 3, code: 'MEMBER_CURRENT' });
  expect(await memberLinesOf(scene, h3)).toEqual([
    { action: 'fence', stage: 'begun', operation: made.decided.operation, clusterId: oldId },
    { action: 'fence', stage: 'done', operation: made.decided.operation, clusterId: oldId },
    {
      action: 'join',
      stage: 'begun',
      operation: expect.stringMatching(/^rejoin-/) as string,
      clusterId: newId,
    },
    {
      action: 'join',
      stage: 'done',
      operation: expect.stringMatching(/^rejoin-/) as string,
      clusterId: newId,
    },
  ]);
  await expectRestoreKeys(scene, h1, newId);
  await expectRestartedByItsAgent(scene, h3);
});

variant(
  'a member that lost its data while quorum lives is replaced, though its agent is killed again and again',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3 });
    const [h1, h2, h3] = threeOf(scene);
    await putKeys(h1, 300);
    await save(scene, h1);
    const clusterId = (await clusterIdAt(scene, h1)) ?? '';
    expect(await refused(scene, h3, 'member', 'rejoin', '--yes')).toMatchObject({ code: 'MEMBER_CURRENT' });
    expect(await refused(scene, h3, 'member', 'replace', 'h2', '--yes')).toMatchObject({ exitCode: 3 });
    await loseMembers(scene, [h3]);
    // It may have been the leader.
    await expect.poll(async () => (await scene.lab.ask(h2, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
    await putKeys(h2, 100, 'later-');
    const plain = await refused(scene, h1, 'restore', 'plan');
    expect(plain).toMatchObject({ exitCode: 3, code: 'GUARD_QUORUM_ALIVE' });
    expect(await refused(scene, h3, 'member', 'replace', 'h9', '--yes')).toMatchObject({
      code: 'MEMBER_UNKNOWN',
    });
    expect(await refused(scene, h3, 'member', 'replace', 'h1', '--yes')).toMatchObject({
      code: 'MEMBER_ALIVE',
    });

    const { plan: made } = await scene.lab.ask(h3, 'member.plan', { replace: 'h3' });
    scene.lab.ask(h3, 'member.join', { planHash: made.hash, requestedBy: 'test' }).catch(() => undefined);
    await expectJoinsDespiteKills(scene, h3, ['remove-members', 'add-member', 'join', 'promote']);

    await expectThreeMembers(scene, clusterId);
    const held = await contentsOf(scene, h1);
    expect(held).toHaveLength(400);
    await expect.poll(() => contentsOf(scene, h3), PATIENT).toEqual(held);
    // Each start of the agent goes on with it; it ends once.
    const told = await memberLinesOf(scene, h3);
    expect(new Set(told.slice(0, -1).map(({ stage }) => stage))).toEqual(new Set(['begun']));
    expect(told.at(-1)).toMatchObject({ action: 'join', stage: 'done', clusterId });
  },
);

variant('a member whose data etcd refuses comes back, though its agent is killed at every step', async () => {
  await using scene = await openHealthyScene({ hosts: 3, separateWalDir: true });
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 300);
  const clusterId = (await clusterIdAt(scene, h1)) ?? '';
  await breakDatabase(scene, h3);
  await putKeys(h2, 100, 'later-');

  const { plan: made } = await scene.lab.ask(h3, 'member.plan', {});
  expect(made).toMatchObject({
    decided: { remove: [{ name: 'h3' }], etcdIs: 'failed', voters: 3 },
    etcd: { evidence: expect.stringContaining('etcd has failed: ') as string },
  });
  expect(made.setAside).toHaveLength(2);
  scene.lab.ask(h3, 'member.join', { planHash: made.hash, requestedBy: 'test' }).catch(() => undefined);
  const steps = ['fence', 'stop', 'check-quorum', 'test-start', 'set-aside', 'remove-members', 'add-member'];
  await expectJoinsDespiteKills(scene, h3, [...steps, 'join', 'start', 'promote', 'verify', 'lift-fence']);

  await expectThreeMembers(scene, clusterId);
  const held = await contentsOf(scene, h1);
  expect(held).toHaveLength(400);
  await expect.poll(() => contentsOf(scene, h3), PATIENT).toEqual(held);
  // The old data is complete: the damaged database, and the log.
  const [member = '', wal = ''] = made.setAside.map(({ to }) => to);
  expect(await readFile(join(member, 'snap', 'db'), 'latin1')).toMatch(/^\0{4096}/);
  expect((await readdir(wal)).some((name) => name.endsWith('.wal'))).toBe(true);
  await expectRestartedByItsAgent(scene, h3);
});

test('a member is not removed without quorum, and not while its peer URL is in use', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const { lab } = scene;
  const [, h2, h3] = threeOf(scene);
  const memberId = (await lab.ask(h3, 'status', {})).etcd.memberId;

  // Another process has the port of etcd, so the data is good.
  await lab.stopAgent(h3, 'SIGTERM');
  const server = createServer().listen(Number(new URL(h3.peerUrl).port), '127.0.0.1');
  await once(server, 'listening');
  await lab.startAgent(h3);
  const pid = await lab.etcdPid(h2);
  process.kill(pid, 'SIGSTOP');
  expect(await refused(scene, h3, 'member', 'rejoin', '--yes')).toMatchObject({ code: 'MEMBER_NO_QUORUM' });
  process.kill(pid, 'SIGCONT');
  await expect.poll(async () => (await lab.ask(h2, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);
  expect(await refused(scene, h3, 'member', 'rejoin', '--yes')).toMatchObject({
    code: 'MEMBER_ALIVE',
    message: expect.stringContaining(`${h3.peerUrl} still accepts connections`) as string,
  });

  expect(await readdir(h3.dataDir)).toEqual(['member']);
  server.close();
  await expect
    .poll(async () => (await lab.ask(h3, 'status', {})).etcd, PATIENT)
    .toMatchObject({ memberId, hasQuorum: true });
  expect(await fenceAt(scene, h3)).toEqual({ state: undefined, process: 'running' });
});

test('a member that fails because of a setting keeps its data and its entry', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const { lab } = scene;
  const [, , h3] = threeOf(scene);
  const memberId = (await lab.ask(h3, 'status', {})).etcd.memberId;
  await lab.stopAgent(h3, 'SIGTERM');
  const config = await readFile(h3.configFile, 'utf8');
  await writeFile(h3.configFile, config.replace(/^( *)- --name$/m, '$1- --auto-compaction-mode=never\n$&'));
  await lab.startAgent(h3);

  expect(await refused(scene, h3, 'member', 'rejoin', '--yes')).toMatchObject({
    code: 'ETCD_START_FAILED',
    message: expect.stringContaining('its data is not the cause') as string,
  });

  expect(await readdir(h3.dataDir)).toEqual(['member']);
  await lab.stopAgent(h3, 'SIGTERM');
  await writeFile(h3.configFile, config);
  await lab.startAgent(h3);
  await expect
    .poll(async () => (await lab.ask(h3, 'status', {})).etcd, PATIENT)
    .toMatchObject({ memberId, hasQuorum: true });
});

variant('a member without data keeps its entry if etcd cannot start', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const { lab } = scene;
  const [h1, , h3] = threeOf(scene);
  const before = await lab.ctl(h1, 'member', 'list');
  await lab.stopAgent(h3, 'SIGTERM');
  await rm(join(h3.dataDir, 'member'), { recursive: true });
  const config = await readFile(h3.configFile, 'utf8');
  await writeFile(h3.configFile, config.replace(/^( *)- --name$/m, '$1- --auto-compaction-mode=never\n$&'));
  await lab.startAgent(h3);

  expect(await refused(scene, h3, 'member', 'rejoin', '--yes')).toMatchObject({ code: 'ETCD_START_FAILED' });
  expect(await lab.ctl(h1, 'member', 'list')).toBe(before);
});

variant('an etcd that hangs is stopped when the operator allows it, and its member rejoins', async () => {
  await using scene = await openHealthyScene({
    hosts: 3,
    overrides: () => ({ supervisor: { stopTimeoutSeconds: 1 } }),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 300);
  const clusterId = (await clusterIdAt(scene, h1)) ?? '';
  const pid = await lab.etcdPid(h3);
  process.kill(pid, 'SIGSTOP');
  await expect.poll(async () => (await lab.ask(h2, 'status', {})).etcd.hasQuorum, PATIENT).toBe(true);

  const { exitCode, stderr } = await lab.cli(h3, 'member', 'rejoin', '--stop-etcd', '--yes');

  expect([exitCode, stderr]).toEqual([0, expect.any(String)]);
  await expectThreeMembers(scene, clusterId);
  expect(await lab.etcdPid(h3)).not.toBe(pid);
  expect(await contentsOf(scene, h3)).toEqual(await contentsOf(scene, h1));
});

/** Overwrites the database of a stopped member, and starts its agent again. etcd then fails repeatedly. */
async function breakDatabase({ lab }: Scene, host: LabHost): Promise<void> {
  await lab.stopAgent(host, 'SIGTERM');
  const database = await open(join(host.dataDir, 'member', 'snap', 'db'), 'r+');
  await database.write(Buffer.alloc(5 * 4096), 0, 5 * 4096, 0);
  await database.close();
  await lab.startAgent(host);
}

/** What the audit log of a host tells of its member, once it was verified. */
async function memberLinesOf({ lab }: Scene, host: LabHost): Promise<Record<string, unknown>[]> {
  const audit = ['--config', host.configFile, '-o', 'json', 'audit'];
  expect(await lab.cli(host, ...audit, 'verify')).toMatchObject({ exitCode: 0 });
  const { stdout } = await lab.cli(host, ...audit, 'show');
  return stdout
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as { event: Record<string, unknown> }).event)
    .filter(({ event }) => event === 'member')
    .map(({ action, stage, operation, clusterId }) => ({ action, stage, operation, clusterId }));
}

/** A key that is gone comes back from the host's snapshot, and its agent puts that into the audit log. */
async function expectRestoreKeys({ lab }: Scene, host: LabHost, clusterId: string): Promise<void> {
  await lab.ctl(host, 'del', 'key-000000');
  const restoreKeys = ['snapshot', 'restore-keys', 'latest', 'key-000000', '--yes'];
  expect(await lab.cli(host, '--config', host.configFile, ...restoreKeys)).toMatchObject({ exitCode: 0 });
  expect(await lab.ctl(host, 'get', 'key-000000')).toContain('value of key-0');
  const { stdout } = await lab.cli(host, '--config', host.configFile, 'audit', 'show');
  expect(stdout).toMatch(
    new RegExp(
      `restore-keys +begun: 1 key from (\\S+) into cluster ${clusterId}, by .*\\n.* +done: 1 key from \\1 .* 1 written, 0 skipped, by `,
    ),
  );
}

/** What the journal of the join has begun or done. */
async function stepsAt(host: LabHost): Promise<string[]> {
  const text = await readFile(join(host.directory, 'state', 'join.json'), 'utf8').catch(() => '{}');
  const { done = [], started } = JSON.parse(text) as { done?: string[]; started?: string };
  return started === undefined ? done : [...done, started];
}

async function expectThreeMembers({ lab, hosts }: Scene, clusterId: string): Promise<void> {
  for (const host of hosts) {
    const { members } = JSON.parse(await lab.ctl(host, 'member', 'list', '-w', 'json')) as {
      members: { name: string; isLearner?: boolean }[];
    };
    expect(members.map(({ name }) => name).sort()).toEqual(['h1', 'h2', 'h3']);
    expect(members.filter(({ isLearner }) => isLearner === true)).toEqual([]);
    expect((await lab.ask(host, 'status', {})).etcd).toMatchObject({ clusterId, hasQuorum: true });
  }
}

variant(
  'a rejoin is refused while etcd would not add the member, and the advice leads to a rejoin',
  async () => {
    await using scene = await openHealthyScene({ hosts: 4 });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    const h4 = lab.host(3);
    const members = async (): Promise<string[]> => (await lab.ctl(h1, 'member', 'list')).split('\n');
    const idOf = async ({ name }: LabHost): Promise<string> =>
      (await members()).find((line) => line.includes(`, ${name}, `))?.split(',')[0] ?? '';
    await lab.ctl(h1, 'member', 'remove', await idOf(h4));
    await lab.stopAgent(h3, 'SIGTERM');
    await untilStopped(scene, h4);

    // Two of three voters run. They are no majority of four.
    const refusal = (): Promise<Refusal> => refused(scene, h4, 'member', 'rejoin');
    await expect.poll(refusal, PATIENT).toMatchObject({ exitCode: 3, code: 'MEMBER_VOTER_DOWN' });
    const advice = /`etcdctl (member remove \w+)`/.exec((await refusal()).message)?.[1] ?? '';
    await lab.ctl(h2, ...advice.split(' '));
    expect(await lab.cli(h4, 'member', 'rejoin', '--yes')).toMatchObject({ exitCode: 0 });
    expect(await members()).toHaveLength(3);
  },
);

variant('a host rejoins while a voter is down if etcd runs without its strict check', async () => {
  await using scene = await openHealthyScene({ hosts: 4, etcdFlags: ['--strict-reconfig-check=false'] });
  const { lab } = scene;
  const [h1, , h3] = threeOf(scene);
  const h4 = lab.host(3);
  const members = async (): Promise<string[]> => (await lab.ctl(h1, 'member', 'list')).split('\n');
  const id = (await members()).find((line) => line.includes(', h4, '))?.split(',')[0] ?? '';
  await lab.ctl(h1, 'member', 'remove', id);
  await lab.stopAgent(h3, 'SIGTERM');
  await untilStopped(scene, h4);

  await expect.poll(() => lab.cli(h4, 'member', 'rejoin', '--yes'), PATIENT).toMatchObject({ exitCode: 0 });
  expect(await members()).toHaveLength(4);
});

variant(
  'a host without data takes the place of its entry, also if the entry spells the URL differently',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3 });
    const [h1, , h3] = threeOf(scene);
    const members = async (): Promise<string[]> => (await scene.lab.ctl(h1, 'member', 'list')).split('\n');
    const id = (await members()).find((line) => line.includes(', h3, '))?.split(',')[0] ?? '';
    await scene.lab.ctl(
      h1,
      'member',
      'update',
      id,
      `--peer-urls=${h3.peerUrl.replace('127.0.0.1', 'localhost')}`,
    );
    await loseMembers(scene, [h3]);

    expect(await scene.lab.cli(h3, 'member', 'rejoin', '--yes')).toMatchObject({ exitCode: 0 });
    expect(await members()).toHaveLength(3);
    expect((await members()).join()).not.toContain(id);
  },
);

/** Kills the agent at each of these steps of its join, and waits until its member runs. */
async function expectJoinsDespiteKills(scene: Scene, host: LabHost, steps: readonly string[]): Promise<void> {
  for (const step of steps) {
    await expect.poll(() => stepsAt(host), { ...PATIENT, interval: 5 }).toContain(step);
    await scene.lab.stopAgent(host, 'SIGKILL');
    await scene.lab.startAgent(host);
  }
  await expect.poll(() => fenceAt(scene, host), PATIENT).toEqual({ state: undefined, process: 'running' });
}
