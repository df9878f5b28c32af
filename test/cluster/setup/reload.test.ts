import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { makeRecipients } from '../../support/age-recipients.ts';
import { variant } from '../../support/all-cases.ts';
import { freePorts } from '../../support/free-port.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  etcdPids,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  runInBackground,
  save,
  threeOf,
  untilPhase,
  type Scene,
} from '../restore-scene.ts';

type Sections = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

/** Changes keys of a configuration file. Does not tell the agent. */
async function configure({ configFile }: LabHost, changes: Sections): Promise<void> {
  const config = parse(await readFile(configFile, 'utf8')) as Record<string, object>;
  for (const [name, section] of Object.entries(changes)) config[name] = { ...config[name], ...section };
  await writeFile(configFile, stringify(config));
}

/** Sends SIGHUP, and returns what the agent logs until a line contains `text`. */
async function reload({ lab }: Scene, host: LabHost, text: string): Promise<string> {
  const before = (await lab.agentLog(host)).length;
  process.kill(lab.agentPid(host), 'SIGHUP');
  const logged = async (): Promise<string> => (await lab.agentLog(host)).slice(before);
  await expect.poll(logged, PATIENT).toContain(text);
  return await logged();
}

/** Runs what the unit runs for `systemctl reload`. */
async function reloadAndWait({ lab }: Scene, host: LabHost): ReturnType<Scene['lab']['cli']> {
  return await lab.cli(host, 'agent-reload', '--config', host.configFile, `${lab.agentPid(host)}`);
}

function failed(exitCode: number, cause: string): object {
  return { exitCode, stderr: expect.stringContaining(cause) as string };
}

async function connectedPeers({ lab }: Scene, host: LabHost): Promise<string[]> {
  const { peers } = await lab.ask(host, 'status', {});
  return peers.filter(({ state }) => state === 'connected').map(({ name }) => name);
}

const YEARLY = { schedule: { cron: '0 0 1 1 *' } };

test('a reload applies a new schedule, new peers and a new address in the same process, and etcd keeps running', async () => {
  // `stop`: a mere restart would stop etcd.
  await using scene = await openHealthyScene({
    hosts: 2,
    configure: ({ supervisor, mesh, ...config }) => ({
      ...config,
      supervisor: { ...supervisor, onAgentStop: 'stop' },
      mesh: { ...mesh, heartbeatSeconds: 1 },
    }),
  });
  const { lab } = scene;
  const [h1, h2] = [lab.host(0), lab.host(1)];
  const [agents, members] = [[lab.agentPid(h1), lab.agentPid(h2)], await etcdPids(scene)];
  await expect.poll(() => connectedPeers(scene, h1), PATIENT).toEqual(['h2']);
  const [port = 0] = await freePorts(1);

  await configure(h1, { mesh: { listen: `127.0.0.1:${port}` }, snapshots: YEARLY });
  expect(await reload(scene, h1, 'agent is ready')).toContain('"changed":["mesh","snapshots"]');
  await configure(h2, { mesh: { peers: [{ name: 'h1', url: `ws://127.0.0.1:${port}` }] } });
  await reload(scene, h2, 'agent is ready');

  await expect.poll(() => connectedPeers(scene, h2), PATIENT).toEqual(['h1']);
  expect((await lab.ask(h1, 'status', {})).schedule?.next).toMatch(/-01-01T/);
  await configure(h1, { mesh: { peers: [] } });
  expect(await reloadAndWait(scene, h1)).toEqual({ exitCode: 0, stdout: '', stderr: '' });
  expect((await lab.ask(h1, 'status', {})).peers).toEqual([]);
  for (const [index, host] of scene.hosts.entries())
    expect((await lab.ask(host, 'status', {})).pid).toBe(agents[index]);
  expect(await etcdPids(scene)).toEqual(members);
  // The agent still supervises etcd, and still stops it.
  await lab.stopAgent(h1, 'SIGTERM');
  expect(() => process.kill(members[0] ?? 0, 0)).toThrow('ESRCH');
});

test('a configuration that is invalid, cannot be used or needs a restart changes nothing', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const { lab } = scene;
  const h1 = lab.host(0);
  const members = await etcdPids(scene);
  const text = await readFile(h1.configFile, 'utf8');
  const expectUnchanged = async (): Promise<void> => {
    const { pid, schedule } = await lab.ask(h1, 'status', {});
    expect({ pid, schedule }).toEqual({ pid: lab.agentPid(h1), schedule: undefined });
    expect(await etcdPids(scene)).toEqual(members);
    await writeFile(h1.configFile, text);
  };

  await configure(h1, { snapshots: YEARLY, nonsense: {} });
  await reload(scene, h1, 'the old settings stay');
  expect(await reloadAndWait(scene, h1)).toMatchObject(failed(2, 'nonsense'));
  await expectUnchanged();

  await configure(h1, { snapshots: YEARLY, agent: { stateDir: join(h1.directory, 'other') } });
  expect(await reload(scene, h1, 'the old settings stay')).toContain('"needRestart":["agent.stateDir"]');
  expect(await reloadAndWait(scene, h1)).toMatchObject(failed(1, 'agent.stateDir needs a restart'));
  await expectUnchanged();

  // The port is in use, which only shows when the agent listens there.
  await configure(h1, { snapshots: YEARLY, mesh: { listen: new URL(h1.clientUrl).host } });
  expect(await reloadAndWait(scene, h1)).toMatchObject(failed(1, 'cannot start with the new ones'));
  await expect
    .poll(() => lab.agentLog(h1), PATIENT)
    .toMatch(/cannot start with the new configuration; the old settings stay.*agent is ready/s);
  await expectUnchanged();

  await configure(h1, { agent: { logLevel: 'debug' } });
  expect(await reload(scene, h1, 'configuration again')).toContain('"logLevel":"debug"');
});

test('a reload waits for the end of a restore, which is not disturbed', async () => {
  const hold = (directory: string): string => join(directory, 'wait');
  await using scene = await openHealthyScene({
    hosts: 3,
    overrides: ({ directory }) => ({
      restore: {
        preStop: { command: ['/bin/sh', '-c', `while [ -e ${hold(directory)} ]; do sleep 0.1; done`] },
      },
    }),
  });
  const { lab } = scene;
  const [h1, h2] = threeOf(scene);
  await putKeys(h1, 10);
  await save(scene, h1);
  const made = await plan(scene, h1, '--discard-current');
  await writeFile(hold(h2.directory), '');
  const running = runInBackground(scene, h1, made);
  await untilPhase(scene, h2, made, 'stopping');

  for (const host of [h1, h2]) {
    await configure(host, { snapshots: YEARLY });
    expect(await reload(scene, host, 'waits for running work')).toContain(made.decided.operation);
    expect(await lab.ask(host, 'agent.last-reload', {})).toMatchObject({
      state: 'applying',
      waitsFor: `restore ${made.decided.operation}`,
    });
  }
  await rm(hold(h2.directory));

  expect(await running).toMatchObject({ exitCode: 0, view: { phase: 'finished' } });
  for (const host of [h1, h2]) {
    await expect
      .poll(async () => (await lab.ask(host, 'status', {}).catch(() => undefined))?.schedule?.next, PATIENT)
      .toMatch(/-01-01T/);
  }
});

test('the agent warns of a former key at a reload and at its start, and applies it', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const { lab } = scene;
  const host = lab.host(0);
  const warning = /"level":"warn".*`drill` is a former name: use `testRestore`/g;

  await configure(host, { drill: YEARLY });
  expect(await reload(scene, host, 'agent is ready')).toMatch(warning);
  expect((await lab.ask(host, 'status', {})).testRestores?.schedule?.next).toMatch(/-01-01T/);
  await lab.stopAgent(host, 'SIGTERM');
  await lab.startAgent(host);
  expect((await lab.agentLog(host)).match(warning)).toHaveLength(2);
});

variant(
  'a mixture of recipients that an earlier release accepted stops no copy, but a reload refuses a new one',
  async () => {
    await using store = await temporaryDirectory(MOUNTED);
    const { classic, hybrid } = (await makeRecipients()).recipients;
    const snapshotsFor = (...encryptTo: string[]) => ({
      offsite: { directory: { path: store.path }, encryptTo },
    });
    await using scene = await openHealthyScene({
      hosts: 1,
      configure: (config) => ({ ...config, snapshots: snapshotsFor(classic, hybrid) }),
    });
    const { lab } = scene;
    const host = lab.host(0);
    const mixture = expect.stringContaining('encryptTo: mixes post-quantum') as string;
    expect(await lab.agentLog(host)).toEqual(mixture);
    await save(scene, host);
    expect(await lab.cli(host, 'snapshot', 'push')).toMatchObject({ exitCode: 0 });
    expect(await lab.cli(host, 'config', 'check', '--config', host.configFile)).toMatchObject({
      exitCode: 2,
      stderr: mixture,
    });
    const { hosts } = await lab.ask(host, 'doctor', { all: false });
    expect(hosts[0]?.checks.find(({ id }) => id === 'agent.config')).toMatchObject({
      status: 'fail',
      found: mixture,
    });

    await configure(host, { snapshots: YEARLY });
    await reload(scene, host, 'agent is ready');
    await configure(host, { snapshots: snapshotsFor(hybrid) });
    await reload(scene, host, 'agent is ready');
    await configure(host, { snapshots: snapshotsFor(hybrid, classic) });
    expect(await reload(scene, host, 'the old settings stay')).toEqual(mixture);
  },
);
