import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { RUNS_ALL, variant } from '../../support/all-cases.ts';
import { etcdBinary } from '../../support/etcd/etcd-binaries.ts';
import { startEtcd, type RunningEtcd } from '../../support/etcd/etcd-process.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import {
  dataDirOf,
  expectAllServe,
  goBackAndForth,
  misconfigure,
  openScriptedScene,
  startScriptOf,
  type AgentConfig,
  type Change,
} from '../health/misconfigured-agents.ts';
import { save, threeOf, type Scene } from '../restore-scene.ts';

const KEYS = ['first', 'second', 'third'];

/** Outcomes of a restore, and then of its undo or of `member rejoin`. */
const REFUSED = ['GUARD_SETTINGS', 'GUARD_SETTINGS'];
const UNTRIED = ['SUPERVISOR_FAILED', 'MEMBER_CURRENT'];
/** The restore and the rejoin are refused by the first check that finds the problem. */
const REFUSED_EARLY = [/^(GUARD|SUPERVISOR)_/, /^(GUARD|JOIN|MEMBER)_/].map(
  (code) => expect.stringMatching(code) as string,
);
/** The wrong value does no harm. */
const WORKED = ['finished', 'finished'];

let other: RunningEtcd;
let scene: Scene | undefined;

function etcd(change: (host: LabHost) => Record<string, unknown>): Change {
  return (config, host) => {
    config['etcd'] = { ...config['etcd'], ...change(host) };
  };
}

function start(command: (host: LabHost) => readonly string[]): Change {
  return (config: AgentConfig, host) => {
    config['supervisor'] = { ...config['supervisor'], command: command(host) };
  };
}

function nextTo(host: LabHost): LabHost {
  const hosts = scene?.hosts ?? [];
  return hosts[(hosts.indexOf(host) + 1) % hosts.length] ?? host;
}

function copied(from: string, to: string): string {
  cpSync(from, to, { recursive: true, force: true });
  return to;
}

function linked(from: string, to: string): string {
  symlinkSync(from, to);
  return to;
}

function made(directory: string): string {
  mkdirSync(directory, { recursive: true });
  return directory;
}

function script(path: string, text: string): string {
  writeFileSync(path, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return path;
}

type Case = readonly [what: string, change: Change, outcomes: readonly string[]];

const SETTINGS: Readonly<Record<string, readonly Case[]>> = {
  dataDir: [
    ['the parent directory', etcd((host) => ({ dataDir: host.dataDir })), REFUSED],
    ['a copy', etcd((host) => ({ dataDir: copied(dataDirOf(host), `${host.dataDir}/copy`) })), REFUSED],
    [
      'a copy from another member',
      etcd((host) => ({ dataDir: copied(dataDirOf(nextTo(host)), `${host.dataDir}/other`) })),
      REFUSED,
    ],
    ['missing', etcd((host) => ({ dataDir: `${host.dataDir}/missing` })), REFUSED],
    ['the member directory', etcd((host) => ({ dataDir: `${dataDirOf(host)}/member` })), REFUSED],
    [
      'a link to the right one',
      etcd((host) => ({ dataDir: linked(dataDirOf(host), `${host.dataDir}/link-${Date.now()}`) })),
      WORKED,
    ],
  ],
  walDir: [
    ['an empty directory', etcd((host) => ({ walDir: made(`${host.directory}/wal`) })), REFUSED],
    [
      'a copy of the WAL',
      etcd((host) => ({ walDir: copied(`${dataDirOf(host)}/member/wal`, `${host.directory}/wal-copy`) })),
      REFUSED,
    ],
    ['missing', etcd((host) => ({ walDir: `${host.directory}/missing` })), REFUSED],
  ],
  peerUrls: [
    ['a closed port', etcd(() => ({ peerUrls: ['http://127.0.0.1:1'] })), REFUSED],
    [
      'another name of the address',
      etcd((host) => ({ peerUrls: [host.peerUrl.replace('127.0.0.1', 'localhost')] })),
      REFUSED,
    ],
    ['that of another member', etcd((host) => ({ peerUrls: [nextTo(host).peerUrl] })), REFUSED],
    ['one too many', etcd((host) => ({ peerUrls: [host.peerUrl, 'http://127.0.0.1:1'] })), REFUSED],
  ],
  endpoint: [
    ['another member', etcd((host) => ({ endpoint: nextTo(host).clientUrl })), REFUSED],
    ['another cluster', etcd(() => ({ endpoint: other.endpoint })), REFUSED],
    ['a closed port', etcd(() => ({ endpoint: 'http://127.0.0.1:1' })), REFUSED],
    [
      'another name of the address',
      etcd((host) => ({ endpoint: host.clientUrl.replace('127.0.0.1', 'localhost') })),
      WORKED,
    ],
  ],
  binary: [
    ['missing', etcd(() => ({ binary: '/missing/etcd' })), WORKED],
    ['another program', etcd(() => ({ binary: '/bin/false' })), WORKED],
    ['the start script', etcd((host) => ({ binary: startScriptOf(host) })), WORKED],
  ],
  'start command': [
    [
      'a script that fails',
      start((host) => [script(join(host.directory, 'fails'), 'exit 1')]),
      REFUSED_EARLY,
    ],
    ['missing', start(() => ['/missing/etcd']), REFUSED],
    ['another program', start(() => ['/bin/sleep', '1000']), UNTRIED],
  ],
};

const GATE_SETTINGS = ['dataDir', 'endpoint', 'start command'];

/** The gate takes the first case of some settings, on one host or on all. */
const CASES = Object.entries(SETTINGS).flatMap(([setting, cases], index) =>
  (RUNS_ALL ? cases : cases.slice(0, GATE_SETTINGS.includes(setting) ? 1 : 0)).flatMap(
    ([what, change, outcomes]) =>
      (RUNS_ALL ? [1, 3] : [index % 2 === 0 ? 1 : 3]).map((count) => ({
        setting,
        what,
        count,
        change,
        outcomes,
      })),
  ),
);

describe('three running members never end up stopped', () => {
  beforeAll(async () => {
    other = await startEtcd();
  });
  afterAll(async () => {
    await scene?.[Symbol.asyncDispose]();
    await other[Symbol.asyncDispose]();
  });
  // All cases share one cluster until one of them fails.
  beforeEach(async () => {
    if (scene !== undefined) return;
    scene = await openScriptedScene();
    const [h1] = threeOf(scene);
    for (const key of KEYS) await scene.lab.ctl(h1, 'put', key, 'value');
    await save(scene, h1);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    await scene?.[Symbol.asyncDispose]();
    scene = undefined;
  });

  test.each(CASES)('$setting: $what, on $count of 3 hosts', async ({ count, change, outcomes }) => {
    if (scene === undefined) throw new Error('there is no cluster');
    await using _changed = await misconfigure(scene, scene.hosts.slice(0, count), change);
    expect(await goBackAndForth(scene, scene.lab.host(0))).toEqual(outcomes);
    await expectAllServe(scene, KEYS);
  });
});

variant('members with a WAL directory that the agents do not know keep running', async () => {
  await using scene = await openScriptedScene({ separateWalDir: true });
  const [h1] = threeOf(scene);
  for (const key of KEYS) await scene.lab.ctl(h1, 'put', key, 'value');
  await save(scene, h1);
  for (const hosts of [[h1], scene.hosts]) {
    await using _changed = await misconfigure(scene, hosts, (config) => {
      delete config['etcd']?.['walDir'];
    });
    expect(await goBackAndForth(scene, h1)).toEqual(REFUSED);
    await expectAllServe(scene, KEYS);
  }
});

const LOGINS = [['--user', 'root:spring'], ['--user', 'root:summer'], []];

variant(
  'three running members never end up stopped with a wrong password, now or in the snapshot',
  async () => {
    const writePassword = (directory: string, password: string): string => {
      const path = join(directory, 'password');
      writeFileSync(path, password);
      return path;
    };
    await using scene = await openScriptedScene({
      overrides: ({ directory }) => {
        const passwordFile = writePassword(directory, 'spring');
        return { etcd: { auth: { user: 'root', passwordFile } } };
      },
    });
    const [h1] = threeOf(scene);
    /** The outcomes if the agents of these hosts have this password, and all others `right`. */
    const outcomesWith = async (
      wrong: string,
      hosts: readonly LabHost[],
      right: string,
    ): Promise<string[]> => {
      for (const host of scene.hosts) writePassword(host.directory, hosts.includes(host) ? wrong : right);
      const outcomes = await goBackAndForth(scene, h1);
      await expectAllServe(scene, KEYS, LOGINS);
      return outcomes;
    };
    for (const key of KEYS) await scene.lab.ctl(h1, 'put', key, 'value');
    await scene.lab.ctl(h1, 'user', 'add', 'root:spring');
    await scene.lab.ctl(h1, 'user', 'grant-role', 'root', 'root');
    await scene.lab.ctl(h1, 'auth', 'enable');
    await save(scene, h1);

    for (const hosts of RUNS_ALL ? [[h1], scene.hosts] : [[h1]])
      expect((await outcomesWith('wrong', hosts, 'spring'))[0]).toBe('aborted');

    const change = ['--interactive=false', 'user', 'passwd', 'root'];
    await execa(etcdBinary('etcdctl'), ['--endpoints', h1.clientUrl, '--user', 'root:spring', ...change], {
      env: { ETCDCTL_API: '3' },
      input: 'summer\n',
    });
    for (const hosts of RUNS_ALL ? [[h1], scene.hosts] : [scene.hosts])
      expect((await outcomesWith('summer', hosts, 'spring'))[0]).toBe('aborted');
    // The password of the snapshot. The data from before the restore has the other one.
    expect(await outcomesWith('spring', scene.hosts, 'spring')).toEqual(['finished', 'aborted']);
  },
);
