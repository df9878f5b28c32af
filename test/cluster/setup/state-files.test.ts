import { mkdir, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { durableCopy, formatDurableCopy } from '../../../src/formats/snapshot/durable-copy.ts';
import { snapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import { joinCluster } from '../../../src/mesh/invitation/join-cluster.ts';
import { lineOf } from '../../../src/recovery/restore/journal/journal-lines.ts';
import { RUNS_ALL, variant } from '../../support/all-cases.ts';
import { LIFEBOAT, type LabHost, type LabOptions } from '../../support/lab-cluster.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { QUICK_NODE } from '../../support/quick-node/quick-node.ts';
import { until } from '../../support/until.ts';
import {
  expectPhaseEverywhere,
  loseMembers,
  openScene,
  plan,
  refused,
  runInBackground,
  threeOf,
  viewAt,
  type Refusal,
  type Scene,
} from '../restore-scene.ts';

/**
 * Every file of an agent, relative to the directory of its host, by the effect of damage. A new
 * file needs a place here, and a row in the runbook.
 */
const FILES = {
  /** The agent works on. */
  harmless: [
    /^state\/(activity|schedule|test-restore-schedule|etcd-process|audit-head|join-etcd|offsite)\.json$/,
    /^state\/plans\/[0-9a-f]{64}\.json$/,
    /^state\/audit(-\d+)?\.jsonl$/,
    /^state\/snapshots\/[^/]+\/(manifest\.json|copy\.json|files\.json|snapshot\.db)$/,
    /^state\/snapshots\/log\/[^/]+\/[^/]+\/[^/]+\.(open|piece)$/,
    /^(state|cache)\/(guard-start|wal)$/,
    /^state\/(lock|snapshots\/lock|writable|changed-by-operation|etcd-stopped|etcd\.log|join-etcd\.log)$/,
  ],
  /** The agent does not start. */
  essential: [
    /^state\/(lineage\.json|join\.json|signers\.json|journal-id|identity\/(invitations\.json|agents\.pem))$/,
  ],
  key: [/^state\/identity\/(key|certificate)\.pem$/],
  hold: [/^state\/hold$/],
  journal: [/^state\/operations\/[^/]+\/journal$/],
  release: [/^state\/operations\/[^/]+\/release\.json$/],
};

const DAMAGES: readonly (readonly [string, (bytes: Buffer, name: string) => Buffer | string])[] = [
  ['empty', () => ''],
  ['cut off', (bytes) => bytes.subarray(0, Math.floor(bytes.length * 0.55))],
  ['of a newer version', ofNewerVersion],
];

function ofNewerVersion(bytes: Buffer, name: string): string {
  const text = bytes.toString();
  if (name.endsWith('/journal')) {
    const [opened] = JSON.parse(text.slice(text.indexOf('['), text.indexOf('\n'))) as object[];
    return lineOf([{ ...opened, version: 2, writtenBy: '0.4.0' }] as unknown as Parameters<typeof lineOf>[0]);
  }
  const raised = text.replaceAll(/"version": ?1\b/g, '"version":2,"writtenBy":"0.4.0"');
  if (name.endsWith('/agents.pem')) return `version 2 0.4.0\n${text}`;
  // A file without a version gets a new form.
  return raised === text ? JSON.stringify({ version: 2, content: bytes.toString('base64') }) : raised;
}

const DAMAGED = { code: 'STATE_DAMAGED', exitCode: 5 };
const TOO_NEW = { code: 'FORMAT_TOO_NEW', exitCode: 1 };
const UPGRADE = 'written by 0.4.0 (format version 2): upgrade this host';

const NEVER_DUE = { schedule: { cron: '0 0 1 1 *', jitterSeconds: 0 } };
const LAB: Omit<LabOptions, 'directory' | 'hosts'> = {
  started: 0,
  launcher: ({ directory }) => ['env', `CACHE_DIRECTORY=${join(directory, 'cache')}`],
  overrides: () => ({
    snapshots: { ...NEVER_DUE, log: {}, include: [fileURLToPath(import.meta.url)] },
    testRestore: NEVER_DUE,
    supervisor: { onAgentStop: 'leave' },
  }),
  // The agents know each other by their keys.
  configure: ({ mesh = {}, ...config }) => ({ ...config, mesh: { listen: mesh['listen'] } }),
};

let scene: Scene;
/** The host whose files are damaged, and one of its peers. */
let host: LabHost;
let peer: LabHost;
let operation: string;
/** What the agent wrote into each file. */
const originals = new Map<string, Buffer>();

beforeAll(async () => {
  scene = await openScene({ ...LAB, hosts: 3 });
  const { lab } = scene;
  [host, peer] = threeOf(scene);
  for (const one of lab.hosts) {
    await initialize(one);
    if (one !== host) await joinThrough(host, one, { replaceKey: false });
    await lab.startAgent(one);
  }
  await lab.untilHealthy();
});

afterAll(() => scene[Symbol.asyncDispose]());

// The other tests damage these files.
test('a restore, a rejoin and a new plan create the files', async () => {
  const { lab } = scene;
  const made = await expectWorking();
  operation = made.decided.operation;
  const restore = runInBackground(scene, host, made);
  await until(
    'a hold',
    async () => originals.set('state/hold', await readFile(pathOf('state/hold'))).size > 0,
  );
  expect((await restore).exitCode).toBe(0);
  await expectPhaseEverywhere({ ...scene, hosts: lab.hosts }, made, 'finished');
  await loseMembers(scene, [host]);
  await until('a rejoin', async () => (await lab.json(host, 'member', 'rejoin', '--yes')) !== undefined);
  await expectWorking();
  await lab.json(host, 'member', 'forget', peer.name, '--distrust', 'never', '--yes');
  await lab.stopAgent(host, 'SIGTERM');
  for (const name of await filesOfAgent()) {
    if ((await stat(pathOf(name))).isFile()) originals.set(name, await readFile(pathOf(name)));
  }
  // The agent has this file only during a snapshot. The first base of a restore has no member ID.
  const [name = ''] = namesOf([/manifest\.json$/]).filter((each) =>
    originals.get(each)?.includes('"memberId"'),
  );
  const manifest = snapshotManifest.parse(JSON.parse(String(originals.get(name))));
  const { kind, method, clusterId, memberId, etcdVersion, takenAt, trigger, sizeBytes } = manifest;
  const copy = { kind, method, clusterId, memberId, etcdVersion, takenAt, trigger, bodyBytes: sizeBytes };
  const text = formatDurableCopy(durableCopy.parse({ version: 1, ...copy }));
  originals.set('state/snapshots/0123456789abcdef.partial/copy.json', Buffer.from(text));
});

function pathOf(name: string, { directory } = host): string {
  return join(directory, name);
}

async function filesOfAgent(): Promise<string[]> {
  const names: string[] = [];
  for (const root of ['state', 'cache']) {
    const { stdout } = await execa('find', [pathOf(root), '-not', '-type', 'd']);
    names.push(...stdout.split('\n').map((path) => relative(host.directory, path)));
  }
  return names;
}

/** What `lifeboat init` does with the state. The command itself needs root and systemd. */
async function initialize(one: LabHost): Promise<void> {
  await mkdir(pathOf('cache', one), { recursive: true });
  await createIdentity(identityOf(one));
}

/** What `lifeboat invite` and `lifeboat join` do with the state. */
async function joinThrough(inviter: LabHost, one: LabHost, { replaceKey }: { replaceKey: boolean }) {
  const { stateDir, ...self } = identityOf(one);
  const { signal } = new AbortController();
  // The inviter does not answer while it applies the previous change of its peers.
  await until(`that ${one.name} joins`, async () => {
    const params = { name: one.name, replaceKey, requestedBy: 'test' };
    const { address, token } = await scene.lab.ask(inviter, 'mesh.invite', params);
    return (await joinCluster({ address, token, self, stateDir, signal })).peers.length > 0;
  });
}

/** `status`, a snapshot and a restore plan work. */
async function expectWorking(within = scene, at = host) {
  const { lab } = within;
  await until('quorum, and links between all agents', async () => {
    const all = await Promise.all(lab.hosts.map((one) => lab.ask(one, 'status', {})));
    return all.every(({ peers, etcd }) => {
      const connected = peers.filter(({ state }) => state === 'connected');
      return connected.length === lab.hosts.length - 1 && etcd.hasQuorum === true;
    });
  });
  // After its start, the agent first finishes a snapshot that a crash has interrupted.
  let id = '';
  await until('a new snapshot', async () => {
    id = (await lab.ask(at, 'snapshot.save', { skipUnchanged: false })).manifest?.id ?? '';
    return true;
  });
  return await plan(within, at, '--snapshot', id, '--discard-current');
}

function namesOf(patterns: readonly RegExp[]): string[] {
  const names = [...originals.keys()].filter((name) => patterns.some((pattern) => pattern.test(name)));
  for (const pattern of patterns) expect(names).toContainEqual(expect.stringMatching(pattern));
  return names;
}

/** Returns the new content of each file, by its path. */
async function damageFiles(names: readonly string[], [, damage]: (typeof DAMAGES)[number]) {
  const written = new Map<string, Buffer>();
  for (const name of names) {
    const bytes = Buffer.from(damage(originals.get(name) ?? Buffer.alloc(0), name));
    await mkdir(dirname(pathOf(name)), { recursive: true });
    await writeFile(pathOf(name), bytes);
    written.set(pathOf(name), bytes);
  }
  return written;
}

async function refusedStart({ configFile } = host): Promise<Refusal> {
  const words = [LIFEBOAT, '-o', 'json', 'agent', '--config', configFile];
  const { exitCode = -1, stdout } = await execa(QUICK_NODE, words, { reject: false, timeout: 60_000 });
  return { ...(JSON.parse(stdout) as { error: Refusal }).error, exitCode };
}

/** Returns the first command in a message that begins with these words. */
function commandIn(message: string, beginning: string): string {
  const commands = [...message.matchAll(/`([^`]+)`/g)].map(([, command = '']) => command);
  const command = commands.find((one) => one.startsWith(beginning));
  if (command === undefined) throw new Error(`no command \`${beginning}\` in: ${message}`);
  return command;
}

async function shell(command: string): Promise<void> {
  await execa('sh', ['-c', command]);
}

/** The agent reports the operation as stuck, and the offered release leads out. */
async function expectStuckUntilReleased(written: ReadonlyMap<string, Buffer>, code: string): Promise<void> {
  const [[path, bytes] = ['', Buffer.alloc(0)]] = written;
  await scene.lab.startAgent(host);
  const refusal = await refused(scene, host, 'restore', 'plan', '--discard-current');
  expect(refusal).toMatchObject({ code, message: expect.stringContaining(path) as string });
  const { hosts } = await scene.lab.ask(host, 'doctor', { all: false });
  expect(hosts[0]?.checks).toContainEqual(
    expect.objectContaining({ status: 'fail', found: expect.stringContaining(path) as string }),
  );
  const view = await viewAt(scene, host, operation);
  expect(view).toMatchObject({ phase: 'stuck', failure: { code } });
  expect(view?.failure?.message).toContain(path);
  expect(await readFile(path)).toEqual(bytes);

  expect(refusal.hint).toContain(
    code === 'FORMAT_TOO_NEW' ? 'Install the release' : '`lifeboat restore release`',
  );
  const [command = ''] = view?.next.at(-1)?.split('#') ?? [];
  await scene.lab.json(host, ...command.trim().split(' ').slice(1), '--yes');
  await expectWorking();
}

/** A file that is cut off is as unreadable as an empty one. */
const GATE_DAMAGES = DAMAGES.filter(([name]) => name !== 'empty');

describe.each(RUNS_ALL ? DAMAGES : GATE_DAMAGES)('files that are %s', (...damage) => {
  const isNewer = damage[1] === ofNewerVersion;
  const unlessNewer = isNewer ? variant : test;

  unlessNewer(
    'do not disturb the agent if no decision depends on them, and a hold stays a hold',
    async () => {
      const { lab } = scene;
      await lab.stopAgent(host, 'SIGKILL');
      const written = await damageFiles(namesOf([...FILES.harmless, ...FILES.hold]), damage);
      await lab.startAgent(host);

      const [oldPlan = ''] = namesOf([/^state\/plans\//]);
      const hash = oldPlan.slice('state/plans/'.length, -'.json'.length);
      const refusal = await refused(scene, host, 'restore', 'run', '--confirm', hash);
      expect(refusal).toMatchObject(isNewer ? TOO_NEW : DAMAGED);
      expect(refusal.message).toContain(pathOf(oldPlan));
      expect(refusal.message).toContain(isNewer ? UPGRADE : '`lifeboat restore plan`');
      await expectWorking();

      expect((await lab.ask(host, 'status', {})).etcd.heldBy).toBe('unknown');
      expect(await readFile(pathOf('state/hold'))).toEqual(written.get(pathOf('state/hold')));
      await lab.json(host, 'restore', 'release', '--yes');
      expect((await lab.ask(host, 'status', {})).etcd.heldBy).toBeUndefined();
    },
  );

  test('stop the start if decisions depend on them, and the error leads out', async () => {
    await scene.lab.stopAgent(host, 'SIGKILL');
    const left = await damageFiles(namesOf(FILES.essential), damage);
    while (left.size > 0) {
      const { code, exitCode, message } = await refusedStart();
      const [path = ''] = message.split(': ');
      // The journal ID is a plain UUID in every release.
      const namesRelease = isNewer && !path.endsWith('/journal-id');
      expect({ code, exitCode, message }).toMatchObject(namesRelease ? TOO_NEW : DAMAGED);
      expect(await readFile(path)).toEqual(left.get(path));
      left.delete(path);
      expect(message.includes(UPGRADE)).toBe(namesRelease);
      if (namesRelease) {
        // After the upgrade, the agent can read the file.
        await damageFiles([relative(host.directory, path)], ['intact', (bytes) => bytes]);
        continue;
      }
      // In the lab, the other host is another directory.
      const fromPeer = `cp ${pathOf(relative(host.directory, path), peer)}`;
      const isShared = /agents\.pem$|lineage\.json$/.test(path);
      await shell(commandIn(message, isShared ? 'scp' : 'mv').replace(`scp HOST:${path}`, fromPeer));
    }
    await scene.lab.startAgent(host);
    await expectWorking();
    expect(await readFile(pathOf('state/lineage.json'), 'utf8')).toContain(operation);
  });

  unlessNewer('make an operation stuck if they are its journal or its release, until a release', async () => {
    const code = isNewer ? 'FORMAT_TOO_NEW' : 'JOURNAL_DAMAGED';
    const release = `state/operations/${operation}/release.json`;
    await scene.lab.stopAgent(host, 'SIGKILL');
    await rm(pathOf(release), { force: true });
    await expectStuckUntilReleased(await damageFiles(namesOf(FILES.journal), damage), code);

    await scene.lab.stopAgent(host, 'SIGKILL');
    originals.set(release, await readFile(pathOf(release)));
    // The journal must not count in place of the release.
    await damageFiles(namesOf(FILES.journal), ['intact', (bytes) => bytes]);
    await expectStuckUntilReleased(await damageFiles(namesOf(FILES.release), damage), code);
  });
});

variant('a damaged key or certificate stops the start, and the host joins again with a new key', async () => {
  await scene.lab.stopAgent(host, 'SIGKILL');
  let message = '';
  for (const name of namesOf(FILES.key)) {
    await damageFiles(namesOf(FILES.key), ['intact', (bytes) => bytes]);
    for (const damage of DAMAGES) {
      await damageFiles([name], damage);
      const refusal = await refusedStart();
      ({ message } = refusal);
      expect(refusal).toMatchObject({ code: 'CONFIG_INVALID', exitCode: 2 });
      expect(message).toContain(`${pathOf(name)} is damaged`);
    }
  }
  await shell(commandIn(message, 'mv'));
  expect(commandIn(message, 'lifeboat invite')).toBe(`lifeboat invite ${host.name} --replace-key`);
  await joinThrough(peer, host, { replaceKey: true });
  await scene.lab.startAgent(host);
  await expectWorking();
});

test('leftover temporary files change nothing', async () => {
  await scene.lab.stopAgent(host, 'SIGKILL');
  const neverBegun = 'state/operations/20260101T000000Z-0a1b2c/journal';
  const names = new Set([...originals.keys(), ...(await filesOfAgent()), neverBegun]);
  const kept = [...names].filter((name) => !/\.(damaged|newer)\b/.test(name));
  await damageFiles(
    kept.map((name) => `${name}.partial`),
    ['empty', () => ''],
  );
  await scene.lab.startAgent(host);

  await expectWorking();
  expect((await scene.lab.ask(host, 'status', {})).etcd.heldBy).toBeUndefined();
  expect(await readdir(pathOf('state/operations'))).toEqual([operation]);
});

test('the table covers every file of the agent', async () => {
  await scene.lab.stopAgent(host, 'SIGTERM');
  const patterns = Object.values(FILES).flat();
  const uncovered = [...originals.keys(), ...(await filesOfAgent())].filter(
    (name) => !/\.partial$|\.(damaged|newer)\b/.test(name) && !patterns.some((pattern) => pattern.test(name)),
  );
  expect(uncovered).toEqual([]);
});

variant(
  'the only host of a cluster works again after the advice for its list of agents, key and history',
  async () => {
    await using alone = await openScene({ ...LAB, hosts: 1 });
    const only = alone.lab.host(0);
    await initialize(only);
    for (const [name, beginning] of [
      ['agents.pem', 'mv'],
      ['key.pem', 'rm'],
    ] as const) {
      await writeFile(pathOf(`state/identity/${name}`, only), '');
      await expect(initialize(only)).rejects.toThrow(name);
      const { message } = await refusedStart(only);
      await shell(commandIn(message, beginning));
      expect(commandIn(message, 'lifeboat init')).toBe('lifeboat init');
      await initialize(only);
    }
    await writeFile(pathOf('state/lineage.json', only), '');
    await shell(commandIn((await refusedStart(only)).message, 'mv'));
    await alone.lab.startAgent(only);
    await expectWorking(alone, only);
  },
);
