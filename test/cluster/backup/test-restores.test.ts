import { existsSync } from 'node:fs';
import { chmod, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { TestRestoreResult } from '../../../src/formats/snapshot/snapshot-results.ts';
import { randomFrom, writeAtRandom } from '../../integration/etcd/data-directory/random-writes.ts';
import { variant } from '../../support/all-cases.ts';
import { etcdBinary } from '../../support/etcd/etcd-binaries.ts';
import { makeUnbootable } from '../../support/etcd/unbootable.ts';
import { processesNaming, type LabHost } from '../../support/lab-cluster.ts';
import {
  clusterIdAt,
  contentsOf,
  etcdPids,
  expectContentsEverywhere,
  expectTidy,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  save,
  threeOf,
} from '../restore-scene.ts';

/** An etcd that, asked to be anything but the real one, waits for ever: the scratch directory is in its arguments. */
async function writeEtcdThatWaitsInTestRestores({ directory }: { directory: string }): Promise<void> {
  const path = join(directory, 'etcd-of-test restores');
  const lines = [
    '#!/bin/bash',
    `[ "$1" = --version ] && exec ${etcdBinary('etcd')} --version`,
    `mkfifo ${directory}/never-written; read -r line < ${directory}/never-written`,
  ];
  await writeFile(path, `${lines.join('\n')}\n`);
  await chmod(path, 0o755);
}

async function testRestoresOf(host: LabHost): Promise<number[]> {
  return await processesNaming(`--data-dir=${host.directory}/state/snapshots/temporary-etcd/`);
}

test('a test restore that etcd panics in aborts the restore with the words of etcd, and no member has noticed', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 1000);
  const { id } = await save(scene, h1);
  const file = join(scene.directory, 'unbootable.db');
  await scene.lab.json(h1, 'snapshot', 'export', id, file);
  await makeUnbootable(file);
  const before = await contentsOf(scene, h1);
  const [pids, clusterId] = [await etcdPids(scene), await clusterIdAt(scene, h1)];

  const made = await plan(scene, h2, '--file', file, '--discard-current', '--allow-foreign');
  // The file has no cluster ID, and passes every verification of its bytes and pages.
  expect(made.decided.snapshot.grade).toBe('hashed');
  expect(made.decided.testRestore).toEqual({ action: 'run', agent: 'h2' });
  const { exitCode, view } = await run(scene, h2, made);

  expect(view.phase).toBe('aborted');
  expect(exitCode).toBe(7);
  expect(view.failure?.code).toBe('SNAPSHOT_UNBOOTABLE');
  expect(view.failure?.message).toMatch(/test-restore: .*panic: runtime error: index out of range/s);
  expect(await etcdPids(scene)).toEqual(pids);
  expect(await clusterIdAt(scene, h3)).toBe(clusterId);
  await expectContentsEverywhere(scene, before);
  await expectTidy(scene);
  expect(await testRestoresOf(h2)).toEqual([]);
  // All hosts hold the same bytes by now, and none offers them any more.
  const bad = made.decided.snapshot.id;
  const again = await refused(
    scene,
    h3,
    'restore',
    'plan',
    '--snapshot',
    bad,
    '--discard-current',
    '--allow-foreign',
  );
  expect(again).toMatchObject({
    code: 'SNAPSHOT_HASH_MISMATCH',
    message: expect.stringContaining('panic') as string,
  });
  const hurried = await scene.lab.cli(
    h3,
    'restore',
    'plan',
    '--discard-current',
    '--no-test-restore',
    '--verbose',
  );
  expect(hurried.stdout).toContain(id);
  expect(hurried.stdout).toMatch(/test restore +NONE [(]--no-test-restore[)]/);
  expect(hurried.stdout).toContain('! No test restore runs (--no-test-restore)');

  const { manifest, served } = await scene.lab.json<TestRestoreResult>(h1, 'snapshot', 'test-restore', id);
  expect([manifest.grade, served.keyCount]).toEqual(['booted', 1000]);
  expect((await scene.lab.cli(h1, 'snapshot', 'list')).stdout).toMatch(/ booted /);
  const next = await plan(scene, h3, '--discard-current');
  expect(next.decided.snapshot.id).toBe(id);
  expect(next.decided.testRestore).toEqual({ action: 'skip', because: 'booted' });
});

variant(
  'what an agent that was killed in a test restore left behind is ended and removed when it starts again',
  async () => {
    await using scene = await openHealthyScene({
      hosts: 1,
      configure: (config, host) => ({
        ...config,
        etcd: { ...config['etcd'], binary: join(host.directory, 'etcd-of-test restores') },
      }),
    });
    const host = scene.lab.host(0);
    await writeEtcdThatWaitsInTestRestores(host);
    await save(scene, host);
    const testRestoring = scene.lab.cli(host, 'snapshot', 'test-restore');
    await expect.poll(() => existsSync(join(host.directory, 'never-written')), PATIENT).toBe(true);
    expect(await testRestoresOf(host)).toHaveLength(1);
    expect((await scene.lab.cli(host, 'status')).stdout).toMatch(/running +yes/);
    const pid = await scene.lab.etcdPid(host);
    await scene.lab.stopAgent(host, 'SIGKILL');
    expect((await testRestoring).exitCode).toBe(6);
    expect(await testRestoresOf(host)).toHaveLength(1);

    await scene.lab.startAgent(host);

    expect(await testRestoresOf(host)).toEqual([]);
    expect(await readdir(join(host.directory, 'state', 'snapshots'))).not.toContain('temporary-etcd');
    expect(await scene.lab.etcdPid(host)).toBe(pid);
  },
);

variant(
  'an untested etcd is refused before the stop, and with permission it runs a test restore first',
  async () => {
    await using scene = await openHealthyScene({
      hosts: 1,
      configure: (config, { directory }) => ({
        ...config,
        etcd: { ...config['etcd'], binary: join(directory, 'installed') },
      }),
    });
    const host = scene.lab.host(0);
    const [program, started] = [join(host.directory, 'installed'), join(host.directory, 'started')];
    const install = (...lines: string[]) =>
      writeFile(program, ['#!/bin/sh', ...lines, `exec ${etcdBinary('etcd')} "$@"\n`].join('\n'), {
        mode: 0o755,
      });
    await install();
    await putKeys(host, 10);
    const { id } = await save(scene, host);
    await scene.lab.json(host, 'snapshot', 'test-restore', id);
    const stored = join(host.directory, 'state', 'snapshots', id, 'snapshot.db');
    const [bytes, pids] = [await readFile(stored), await etcdPids(scene)];
    const beforeUpgrade = await plan(scene, host, '--discard-current');

    const upgraded = '[ "$1" = --version ] && exec echo "etcd Version: 3.99.0"';
    // This etcd starts only on an empty data directory.
    await install(upgraded, 'for flag; do [ -e "${flag#--data-dir=}/member" ] && exit 1; done');
    const { view } = await run(scene, host, beforeUpgrade);
    expect(view).toMatchObject({ phase: 'aborted', failure: { code: 'GUARD_CHANGED' } });
    expect(await etcdPids(scene)).toEqual(pids);
    expect(await refused(scene, host, 'restore', 'plan', '--discard-current')).toMatchObject({
      code: 'GUARD_UNTESTED_ETCD',
    });

    const flags = ['--discard-current', '--allow-untested-etcd'];
    const { view: unable } = await run(scene, host, await plan(scene, host, ...flags));
    expect(unable).toMatchObject({ phase: 'aborted', failure: { code: 'TEST_RESTORE_UNAVAILABLE' } });
    expect(unable.failure?.message).toContain('may need another data format');
    expect(await etcdPids(scene)).toEqual(pids);

    await install(upgraded, `touch ${started}`);
    const allowed = await plan(scene, host, ...flags);
    expect(allowed.decided.snapshot.grade).toBe('booted');
    expect(existsSync(started)).toBe(false);
    expect((await run(scene, host, allowed)).view.phase).toBe('finished');
    expect(existsSync(started)).toBe(true);
    expect((await readFile(stored)).equals(bytes)).toBe(true);
  },
);

test('a test restore proves the log that the agent has followed since the previous snapshot', async () => {
  await using scene = await openHealthyScene({ hosts: 1, overrides: () => ({ snapshots: { log: {} } }) });
  const host = scene.lab.host(0);
  await writeAtRandom(host.clientUrl, randomFrom(1));
  const base = await save(scene, host);
  for (const seed of [2, 3]) await writeAtRandom(host.clientUrl, randomFrom(seed));
  await save(scene, host);

  const { stdout, exitCode } = await scene.lab.cli(host, 'snapshot', 'test-restore');

  expect(stdout).toMatch(new RegExp(`log +proof passed: \\d+ entries after snapshot ${base.id}`));
  expect(exitCode).toBe(0);
});
