import { execa } from 'execa';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { canonicalSha256 } from '../../src/formats/fields/canonical-json.ts';
import { parseAuditEvent } from '../../src/formats/host/audit-record.ts';
import type { ControlResult } from '../../src/formats/methods/control.ts';
import { operationPlan } from '../../src/formats/recovery/plan.ts';
import { isPointSnapshot } from '../../src/formats/snapshot/point-snapshot.ts';
import { createIdentity } from '../../src/host/identity/create-identity.ts';
import { formerAgentsIn } from '../../src/host/identity/recovery-file.ts';
import { RECORDED_ROOT, recordedFilesOf, recordedReleases } from '../../tools/release/recorded-releases.ts';
import { COUNTER, INCLUDED, LAST_REVISION, POINT_REVISION } from '../../tools/release/use-log.ts';
import { etcdBinary } from '../support/etcd/etcd-binaries.ts';
import { freePorts } from '../support/free-port.ts';
import { LabCluster, type LabHost } from '../support/lab-cluster.ts';
import { QUICK_NODE } from '../support/quick-node/quick-node.ts';
import { MOUNTED } from '../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

// What a release stored opens, whole, in every later one. Never edit the recorded files.

const RELEASES = recordedReleases();
const WITH_OFFSITE = RELEASES.filter(({ commands }) => commands.includes('snapshot push'));
const WITH_LOG = RELEASES.filter(({ commands }) => commands.includes('changes'));

interface Upgraded extends AsyncDisposable {
  readonly lab: LabCluster;
  readonly host: LabHost;
  readonly root: string;
  /** The content of each recorded file of the state directory, by its path in it. */
  readonly recorded: ReadonlyMap<string, Buffer>;
}

/**
 * Starts today's agent on the files of a release. Its etcd has lost its data, and its peers are
 * gone.
 *
 * @param lost - A directory below `name` that is gone, too.
 */
async function upgrade(commit: string, name: 'cluster' | 'keys' | 'log', lost?: string): Promise<Upgraded> {
  const scratch = await temporaryDirectory(MOUNTED);
  await execa('tar', ['--extract', '--no-same-owner', '--file', recordedFilesOf(commit), '-C', scratch.path]);
  if (lost !== undefined) await rm(join(scratch.path, name, lost), { recursive: true });
  const directory = join(scratch.path, name, 'h1');
  const configFile = join(directory, 'lifeboat.yaml');
  await writeFile(configFile, await forThisMachine(await readFile(configFile, 'utf8'), scratch.path));
  const recorded = await filesIn(join(directory, 'state'));
  const host = {
    name: 'h1',
    directory,
    configFile,
    socket: join(directory, 'control.sock'),
    dataDir: join(directory, 'etcd'),
    clientUrl: '',
    peerUrl: '',
    monitoringUrl: '',
    meshPort: 0,
  };
  const lab = new LabCluster([host], { node: QUICK_NODE });
  const dispose = async (): Promise<void> => {
    await lab[Symbol.asyncDispose]();
    await scratch[Symbol.asyncDispose]();
  };
  await lab.startAgent(host).catch(async (error: unknown) => {
    await dispose();
    throw error;
  });
  return { lab, host, root: scratch.path, recorded, [Symbol.asyncDispose]: dispose };
}

/** Changes only the paths and the ports of a configuration. */
async function forThisMachine(config: string, root: string): Promise<string> {
  const recordedPorts = [...new Set(config.match(/(?<=127\.0\.0\.1:)\d+/g))];
  const ports = await freePorts(recordedPorts.length);
  const { etcd } = parse(config) as { etcd: { binary: string } };
  return config
    .replaceAll(/(?<=127\.0\.0\.1:)\d+/g, (port) => String(ports[recordedPorts.indexOf(port)]))
    .replaceAll(RECORDED_ROOT, root)
    .replaceAll(etcd.binary, etcdBinary('etcd'));
}

async function filesIn(directory: string): Promise<Map<string, Buffer>> {
  const { stdout } = await execa('find', ['.', '-type', 'f', '-printf', '%P\\n'], {
    cwd: directory,
    lines: true,
  });
  return new Map(
    await Promise.all(stdout.map(async (name) => [name, await readFile(join(directory, name))] as const)),
  );
}

describe.each(RELEASES)('the state directory of $commit', ({ commit }) => {
  let upgraded: Upgraded;
  beforeAll(async () => {
    upgraded = await upgrade(commit, 'cluster');
  });
  afterAll(() => upgraded[Symbol.asyncDispose]());

  const textsOf = (pattern: RegExp): string[] => {
    const texts = [...upgraded.recorded]
      .filter(([name]) => pattern.test(name))
      .map(([, bytes]) => String(bytes));
    expect(texts.length).toBeGreaterThan(0);
    return texts;
  };
  const documentsOf = <T>(pattern: RegExp): T[] => textsOf(pattern).map((text) => JSON.parse(text) as T);
  const json = <T>(...words: string[]): Promise<T> =>
    upgraded.lab.json<T>(upgraded.host, '--config', upgraded.host.configFile, ...words);

  test('every snapshot is listed with every field of its manifest', async () => {
    const { snapshots, damaged } = await json<ControlResult<'snapshot.list'>>('snapshot', 'list');
    expect(damaged).toEqual([]);
    for (const manifest of documentsOf<{ id: string }>(/manifest\.json$/))
      expect(snapshots.find(({ id }) => id === manifest.id)).toMatchObject(manifest);
  });

  test('a restore and its undo are finished, with their decisions, and block nothing', async () => {
    const { operations } = await upgraded.lab.ask(upgraded.host, 'restore.status', {});
    const finished = { phase: 'finished', commit: 'commit', acceptance: 'accepted' };
    expect(operations).toMatchObject([finished, finished]);
  });

  test('the history, the rejoin and both schedules are known', async () => {
    const { lab, host } = upgraded;
    const { schedule, testRestores, fence } = await lab.ask(host, 'status', {});
    const counts = [schedule, testRestores?.schedule].map((each) => each?.counts?.['done'] ?? 0);
    expect(Math.min(...counts)).toBeGreaterThan(0);
    expect(fence?.state).not.toBe('joining');
    const [history] = documentsOf<{ generations: object[] }>(/^lineage\.json$/);
    const today = JSON.parse(await readFile(join(host.directory, 'state', 'lineage.json'), 'utf8')) as object;
    expect(history?.generations).toHaveLength(1);
    expect(today).toMatchObject({ generations: history?.generations });
  });

  test('every plan has its hash, and a restore plan says who runs the test restore', () => {
    const plans = documentsOf<unknown>(/^plans\//).map((plan) => operationPlan.parse(plan));
    for (const { hash, decided } of plans) expect(canonicalSha256(decided)).toBe(hash);
    expect(plans.map(({ decided }) => decided)).toContainEqual(
      expect.objectContaining({ testRestore: expect.anything() as unknown }),
    );
  });

  test('the audit log verifies, has only known events, and no event twice', async () => {
    const [log = ''] = textsOf(/^audit\.jsonl$/);
    const events = log
      .trimEnd()
      .split('\n')
      .map((line) => (JSON.parse(line) as { event: unknown }).event);
    expect(events.filter((event) => parseAuditEvent(event) === undefined)).toEqual([]);
    expect(await json('audit', 'verify')).toMatchObject({ ok: true });
    const today = await readFile(join(upgraded.host.directory, 'state', 'audit.jsonl'), 'utf8');
    expect(today.slice(log.length)).not.toContain('"operation-');
  });

  test('no file was converted on disk or set aside', async () => {
    const today = await filesIn(join(upgraded.host.directory, 'state'));
    const kept = [...upgraded.recorded].filter(([name]) =>
      /^(snapshots|operations|plans)\/|^(join|drill)/.test(name),
    );
    for (const [name, bytes] of kept) expect([name, today.get(name)?.equals(bytes)]).toEqual([name, true]);
    expect([...today.keys()].filter((name) => /\.(damaged|newer)$/.test(name))).toEqual([]);
  });

  test('a snapshot boots, and the exported file has its keys', async () => {
    const [{ id } = { id: '' }] = documentsOf<{ id: string; grade: string }>(/manifest\.json$/).filter(
      ({ grade }) => grade === 'booted',
    );
    expect(await json('snapshot', 'test-restore', id)).toMatchObject({ manifest: { grade: 'booted' } });
    const { lab, host } = upgraded;
    const { stdout } = await lab.cli(host, 'snapshot', 'get', join(host.directory, 'exported.db'), 'two');
    expect(stdout).toContain('value of two');
  });
});

describe.each(WITH_OFFSITE)('the off-site copies of $commit', ({ commit }) => {
  /** Every copy is trusted, and an empty snapshot directory gets the pinned one back. */
  async function expectCopies({ lab, host, root }: Upgraded, store: string): Promise<void> {
    const { copies, damaged } = await lab.ask(host, 'snapshot.list-offsite', {});
    expect(damaged).toEqual([]);
    expect(copies.map(({ id }) => id)).toEqual(
      expect.arrayContaining(await readdir(join(root, store, 'snapshots'))),
    );
    expect(copies.flatMap(({ signatureProblem }) => signatureProblem ?? [])).toEqual([]);
    const { id = '', grade } = copies.find(({ pinReason }) => pinReason === 'before the upgrade') ?? {};
    expect(grade).toBe('booted');
    await rm(join(host.directory, 'state', 'snapshots', basename(id)), { recursive: true, force: true });
    const fetched = await lab.json(host, 'snapshot', 'fetch', id, '--identity-file', join(root, 'age.key'));
    expect(fetched).toMatchObject({ manifest: { id } });
  }

  test('open with the shared secret', async () => {
    await using upgraded = await upgrade(commit, 'cluster');
    await expectCopies(upgraded, 'cluster/store');
  });

  test('open with the key of the host, and on a new host with the recovery file', async () => {
    await using upgraded = await upgrade(commit, 'keys');
    await expectCopies(upgraded, 'keys/store');

    const { lab, host, root } = upgraded;
    const stateDir = join(host.directory, 'state');
    const recovery = await readFile(join(host.directory, 'recovery.yaml'), 'utf8');
    await lab[Symbol.asyncDispose]();
    await rm(stateDir, { recursive: true });
    await writeFile(host.configFile, await forThisMachine(recovery, root));
    const formerAgents = formerAgentsIn(recovery) ?? '';
    await createIdentity({ stateDir, name: 'h1', url: 'wss://127.0.0.1:1', formerAgents });
    await lab.startAgent(host);
    await expectCopies(upgraded, 'keys/store');
    const checked = await lab.json(
      host,
      'kit',
      'check',
      host.configFile,
      '--identity-file',
      join(root, 'age.key'),
    );
    expect(checked).toMatchObject({ valid: true, copy: { storedBy: 'h1' } });
  });
});

describe.each(WITH_LOG)('the log and the included files of $commit', ({ commit }) => {
  async function expectRevision({ lab, host }: Upgraded, id: string, revision: number): Promise<void> {
    const { stdout } = await lab.cli(host, '--config', host.configFile, 'snapshot', 'get', id, COUNTER);
    expect(stdout).toBe(`value ${revision}`);
  }

  test.each([
    ['the host', 'store'],
    ['the store', 'h1/state/snapshots'],
  ])('%s alone gives revisions that no snapshot has, and the file', async (_source, lost) => {
    await using upgraded = await upgrade(commit, 'log', lost);
    const { lab, host, root } = upgraded;
    const key = ['--identity-file', join(root, 'age.key')];
    for (const revision of [LAST_REVISION - 1, LAST_REVISION]) {
      const words = ['snapshot', 'fetch', '--revision', String(revision), ...key];
      const { manifest, point } = await lab.json<ControlResult<'snapshot.point'>>(host, ...words);
      expect(point).toMatchObject({ revision, madeFrom: expect.stringContaining('the log') as string });
      await expectRevision(upgraded, manifest.id, revision);
    }
    const target = join(root, 'restored');
    await lab.json(host, '--config', host.configFile, 'snapshot', 'restore-files', 'latest', '--to', target);
    expect(await readFile(join(target, RECORDED_ROOT, 'log', INCLUDED.name), 'utf8')).toBe(INCLUDED.text);
  });

  test('a stored point is still a point, and has its revision', async () => {
    await using upgraded = await upgrade(commit, 'log');
    const { snapshots } = await upgraded.lab.ask(upgraded.host, 'snapshot.list', {});
    const points = snapshots.filter(isPointSnapshot);
    expect(points).toMatchObject([{ revision: POINT_REVISION }]);
    await expectRevision(upgraded, points[0]?.id ?? '', POINT_REVISION);
  });
});
