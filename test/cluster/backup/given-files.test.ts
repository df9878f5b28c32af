import { execa } from 'execa';
import { cp, mkdir, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { variant } from '../../support/all-cases.ts';
import { LIFEBOAT, type LabHost } from '../../support/lab-cluster.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  type Scene,
} from '../restore-scene.ts';

const ANYWAY = ['--discard-current', '--skip-hash-check', '--reason', 'only a copy is left'];
const OTHER_CLUSTER = 'can be from another cluster';

async function saveWithEtcdctl({ lab, directory }: Scene, name: string): Promise<string> {
  const path = join(directory, name);
  await lab.ctl(lab.host(0), 'snapshot', 'save', path);
  return path;
}

async function importsOn({ lab }: Scene, host: LabHost): Promise<string[]> {
  const { snapshots } = await lab.ask(host, 'snapshot.list', {});
  return snapshots.flatMap(({ kind, id }) => (kind === 'imported' ? [id] : [])).sort();
}

async function inShell(host: LabHost, line: string): Promise<{ exitCode?: number; stdout: string }> {
  const lifeboat = `lifeboat() { '${process.execPath}' '${LIFEBOAT}' --socket '${host.socket}' "$@"; }`;
  return await execa('bash', ['-c', `${lifeboat}; ${line}`], {
    reject: false,
    cwd: join(host.directory, '..'),
  });
}

async function filesIn(directory: string): Promise<string> {
  return (await execa('sh', ['-c', 'find . -type f | sort | xargs cksum'], { cwd: directory })).stdout;
}

test('a copied data directory has the writes that only its log has, and its db alone warns of them', async () => {
  await using scene = await openHealthyScene({ hosts: 1, etcdFlags: ['--backend-batch-interval', '1h'] });
  const { lab } = scene;
  const host = lab.host(0);
  await putKeys(host, 200, 'early-');
  await saveWithEtcdctl(scene, 'commits.db');
  for (let count = 0; count < 5; count += 1) await lab.ctl(host, 'put', `late-${count}`, 'acknowledged');
  const copy = join(scene.directory, 'my copy');
  await cp(host.dataDir, copy, { recursive: true });
  const [held, files] = [await contentsOf(scene, host), await filesIn(copy)];
  await lab.ctl(host, 'del', '--prefix', '');

  const ofFile = await plan(scene, host, '--file', join(copy, 'member', 'snap', 'db'), ...ANYWAY);
  expect(ofFile.decided.snapshot.keyCount).toBe(200);
  expect(ofFile.measured.warnings).toContainEqual(expect.stringContaining(`name the directory '${copy}'`));
  expect(await refused(scene, host, 'restore', 'plan', '--file', copy, '--discard-current')).toMatchObject({
    code: 'SNAPSHOT_UNVERIFIED',
  });

  const first = await plan(scene, host, '--file', join(copy, 'member'), ...ANYWAY);
  const made = await plan(scene, host, '--file', copy, ...ANYWAY);
  expect(made.decided.snapshot.id).toBe(first.decided.snapshot.id);
  expect(made.measured.warnings.join()).not.toMatch(/write-ahead log|another cluster/);
  expect((await run(scene, host, made)).view.phase).toBe('finished');
  await expectContentsEverywhere(scene, held);
  expect(await filesIn(copy)).toBe(files);

  // The restored cluster has new member IDs, and the file is from the one that it replaced.
  const wal = join(copy, 'member', 'wal');
  for (const name of await readdir(wal)) await writeFile(join(wal, name), 'damaged'.repeat(100));
  const damaged = (await plan(scene, host, '--file', copy, ...ANYWAY)).measured.warnings.join();
  expect(damaged).toContain(`The write-ahead log of ${copy} was not applied`);
  expect(damaged).not.toContain(OTHER_CLUSTER);
  await rm(wal, { recursive: true });
  const lacking = await plan(scene, host, '--file', copy, ...ANYWAY);
  expect(lacking.measured.warnings).toContainEqual(expect.stringContaining('It has no member/wal'));
  await mkdir(join(scene.directory, 'empty'));
  expect(await refused(scene, host, 'snapshot', 'import', join(scene.directory, 'empty'))).toMatchObject({
    code: 'FILE_UNREADABLE',
    message: expect.stringContaining('a directory without member/snap/db') as string,
  });
});

variant('the file of another cluster is named, stored once, and removed after its plans', async () => {
  const shiftedClock = join(import.meta.dirname, '..', '..', 'support', 'host', 'shifted-clock.mjs');
  await using other = await openHealthyScene({ hosts: 1 });
  await putKeys(other.lab.host(0), 1, 'wiki-');
  const foreign = await saveWithEtcdctl(other, 'other.db');
  const clock = join(other.directory, 'clock');
  await writeFile(clock, '0');
  await using scene = await openHealthyScene({
    hosts: 1,
    env: { NODE_OPTIONS: `--import=${shiftedClock}`, LIFEBOAT_TEST_CLOCK: clock },
  });
  const { lab } = scene;
  const host = lab.host(0);
  await putKeys(host, 500);

  for (let attempt = 0; attempt < 2; attempt += 1)
    expect((await refused(scene, host, 'restore', 'plan', '--file', foreign)).code).toBe(
      'GUARD_QUORUM_ALIVE',
    );
  const { stdout } = await lab.cli(host, 'restore', 'plan', '--file', foreign, '--discard-current');
  const [memberId = ''] = (await other.lab.ctl(other.lab.host(0), 'member', 'list')).split(',');
  expect(stdout).toMatch(new RegExp(`${OTHER_CLUSTER}.* h1 \\(0*${memberId}\\)`));
  expect(stdout).toContain('all present data that the snapshot lacks');
  expect(stdout).not.toContain('older data');
  const [ofForeign = '', ...others] = await importsOn(scene, host);
  expect(others).toEqual([]);

  const imported = await saveWithEtcdctl(scene, 'imported.db');
  const kept = (await plan(scene, host, '--file', imported, '--discard-current')).decided.snapshot.id;
  expect(await lab.json(host, 'snapshot', 'import', imported)).toMatchObject({ manifest: { id: kept } });
  await plan(scene, host, '--file', imported, '--discard-current');
  await putKeys(host, 1, 'more-');
  const used = await plan(
    scene,
    host,
    '--file',
    await saveWithEtcdctl(scene, 'used.db'),
    '--discard-current',
  );
  expect(used.measured.warnings.join()).not.toContain(OTHER_CLUSTER);
  expect((await run(scene, host, used)).view.phase).toBe('finished');
  const staying = [kept, used.decided.snapshot.id].sort();

  const restartAfter = async (minutes: number): Promise<void> => {
    await lab.stopAgent(host, 'SIGTERM');
    await writeFile(clock, String(minutes * 60_000));
    await lab.startAgent(host);
  };
  await restartAfter(5);
  const manifestOfUsed = join(
    host.directory,
    'state',
    'snapshots',
    used.decided.snapshot.id,
    'manifest.json',
  );
  await expect.poll(() => readFile(manifestOfUsed, 'utf8'), PATIENT).not.toContain('plannedAt');
  expect(await importsOn(scene, host)).toEqual([...staying, ofForeign].sort());
  await restartAfter(20);
  await expect.poll(() => importsOn(scene, host), PATIENT).toEqual(staying);
});

test('the command hands over standard input and pipes, and asks at the terminal', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const { lab, directory } = scene;
  const host = lab.host(0);
  await putKeys(host, 3000);
  const held = await contentsOf(scene, host);
  const path = await saveWithEtcdctl(scene, 'etcd.db');
  await utimes(path, new Date('2020-02-03T04:05:06Z'), new Date('2020-02-03T04:05:06Z'));
  await writeFile(join(directory, 'etcd.db.gz'), gzipSync(await readFile(path)));
  await lab.ctl(host, 'del', '--prefix', '');
  const imported = async (line: string): Promise<unknown> => JSON.parse((await inShell(host, line)).stdout);

  const { manifest } = (await imported('lifeboat -o json snapshot import - < etcd.db')) as {
    manifest: SnapshotManifest;
  };
  expect(manifest).toMatchObject({ takenAt: '2020-02-03T04:05:06.000Z', sizeBytes: (await stat(path)).size });
  expect(await imported('lifeboat -o json snapshot import <(cat etcd.db.gz)')).toMatchObject({
    manifest: { id: manifest.id },
  });
  expect(await imported('head -c 5000 etcd.db.gz | lifeboat -o json snapshot import -')).toMatchObject({
    error: { code: 'SNAPSHOT_DAMAGED', message: expect.stringContaining('/dev/stdin') as string },
  });
  expect(await imported('lifeboat -o json snapshot import - < /dev/null')).toMatchObject({
    error: { code: 'SNAPSHOT_NOT_A_DATABASE' },
  });
  const made = (await imported(
    'cat etcd.db.gz | lifeboat -o json restore plan --file - --discard-current',
  )) as RestorePlan;
  expect(made.decided.snapshot.id).toBe(manifest.id);

  const command = `'${process.execPath}' '${LIFEBOAT}' --socket '${host.socket}' restore run --discard-current`;
  const atTerminal = execa('script', ['-qec', `cat etcd.db.gz | ${command} --file -`, '/dev/null'], {
    cwd: directory,
  });
  let shown = '';
  atTerminal.stdout.on('data', (chunk: Buffer) => {
    shown += chunk.toString();
  });
  await expect.poll(() => shown, PATIENT).toMatch(/type the plan hash, \w+:/);
  atTerminal.stdin.write(`${/type the plan hash, (\w+):/.exec(shown)?.[1] ?? ''}\r`);
  await atTerminal;
  await expectContentsEverywhere(scene, held);
  expect(await importsOn(scene, host)).toEqual([manifest.id]);
});
