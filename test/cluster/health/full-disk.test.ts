import { existsSync } from 'node:fs';
import { readFile, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import { freePorts } from '../../support/free-port.ts';
import { fill, makeRoom, mountSmallDisk } from '../../support/host/small-disk.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, openScene, PATIENT, putKeys, type Scene } from '../restore-scene.ts';

/** A test restore needs room for two segments of etcd's log. */
const DISK_MIB = 300;
const schedule = { cron: '*/3 * * * * *', jitterSeconds: 0 };
const UNEXPECTED = 'a background task failed unexpectedly';

/** One host with the log and both schedules. The disk has either its state or its snapshots. */
async function openOnDisk(disk: string, has: 'state' | 'snapshots'): Promise<Scene> {
  return await openScene({
    hosts: 1,
    overrides: ({ directory }) => ({
      agent: has === 'state' ? { stateDir: disk } : {},
      snapshots: { directory: join(has === 'state' ? directory : disk, 'snapshots'), schedule, log: {} },
      testRestore: { schedule },
    }),
  });
}

/** Writes, and waits until the write is in the log and in a snapshot that passed a test restore. */
async function expectProtection({ lab }: Scene): Promise<void> {
  const host = lab.host(0);
  await putKeys(host, 1);
  const { revision } = (await lab.ask(host, 'status', {})).etcd;
  const writtenAt = new Date().toISOString();
  await expect
    .poll(async () => {
      const { snapshots, log } = await lab.ask(host, 'status', {});
      return [snapshots.newestBooted?.revision, (log?.covered?.at(-1)?.to ?? '') > writtenAt];
    }, PATIENT)
    .toEqual([revision, true]);
}

/** Returns its URL. The learner never starts, so the cluster keeps its quorum. */
async function addLearner({ lab }: Scene): Promise<string> {
  const [port = 0] = await freePorts(1);
  const peerUrl = `http://127.0.0.1:${port}`;
  await lab.ctl(lab.host(0), 'member', 'add', 'new', '--learner', '--peer-urls', peerUrl);
  return peerUrl;
}

async function outputOf({ lab }: Scene, command: string): Promise<string> {
  const host = lab.host(0);
  return (await lab.cli(host, '--config', host.configFile, command)).stdout;
}

/** The agent removes files, too, so the disk is filled again before each look. */
async function whileFull<T>(disk: string, look: () => Promise<T>): Promise<T> {
  await fill(disk);
  return await look();
}

/** @param whileStopped - Empties the lock file, so that the next agent cannot reuse its block. */
async function restartOnFullDisk(
  { lab }: Scene,
  disk: string,
  whileStopped: () => Promise<void>,
): Promise<void> {
  await lab.stopAgent(lab.host(0), 'SIGKILL');
  await whileStopped();
  await fill(disk);
  await lab.startAgent(lab.host(0));
  await lab.untilHealthy();
}

describe.skipIf(process.getuid?.() !== 0)('an agent with a full disk (only root can mount)', () => {
  test('for its state lives through a new member and its schedules, says so, and recovers', async () => {
    await using scratch = await temporaryDirectory();
    const disk = scratch.path;
    await using _mounted = await mountSmallDisk(disk, 4);
    await using scene = await openOnDisk(disk, 'state');
    const { lab } = scene;
    const host = lab.host(0);
    const stored = (name: string): Promise<string> => readFile(join(disk, name), 'utf8').catch(() => '');
    await expect.poll(() => stored('lineage.json'), PATIENT).toContain(host.peerUrl);

    await expect
      .poll(() => whileFull(disk, () => lab.agentLog(host)), PATIENT)
      .toContain('cannot write the schedule record');
    const peerUrl = await addLearner(scene);
    await expect
      .poll(() => whileFull(disk, () => lab.agentLog(host)), PATIENT)
      .toContain('cannot record the members');
    await expectProtection(scene);
    await expect
      .poll(() => whileFull(disk, () => outputOf(scene, 'status')), PATIENT)
      .toMatch(/NOT READY[^]*state .*no space left/);
    expect(await outputOf(scene, 'doctor')).toMatch(/fail +agent\.state .*no space left/);
    expect((await lab.agentLog(host)).match(/cannot record the members/g)).toHaveLength(1);

    await restartOnFullDisk(scene, disk, async () => {
      await truncate(join(disk, 'lock'));
      await rm(join(disk, 'offsite.json'));
    });
    expect(await outputOf(scene, 'status')).toMatch(/state .*no space left/);
    await expect
      .poll(async () => (await lab.agentLog(host)).match(/cannot record the members/g), PATIENT)
      .toHaveLength(2);

    await makeRoom(disk);
    await expect.poll(() => stored('lineage.json'), PATIENT).toContain(peerUrl);
    await expect.poll(() => stored('offsite.json'), PATIENT).toContain('clusterIds');
    await expect.poll(() => outputOf(scene, 'status'), PATIENT).toMatch(/restore +ready/);
    expect(await lab.agentLog(host)).not.toContain(UNEXPECTED);
  });

  variant(
    'for its snapshots lives through a new member and its schedules, says so, and recovers',
    async () => {
      await using scratch = await temporaryDirectory();
      const disk = scratch.path;
      await using _mounted = await mountSmallDisk(disk, DISK_MIB);
      await using scene = await openOnDisk(disk, 'snapshots');
      const { lab } = scene;
      const host = lab.host(0);
      await lab.untilHealthy();
      await expectProtection(scene);
      const statusAfterWrite = async (): Promise<string> => {
        await putKeys(host, 1);
        return await outputOf(scene, 'status');
      };

      await fill(disk);
      const peerUrl = await addLearner(scene);
      await expect
        .poll(() => whileFull(disk, statusAfterWrite), PATIENT)
        .toMatch(/The log is not followed[^]*failed .*NO_SPACE/);
      expect(await outputOf(scene, 'doctor')).toMatch(/fail +snapshots\.space/);

      await restartOnFullDisk(scene, disk, () => truncate(join(disk, 'snapshots/lock')));
      await expect
        .poll(() => readFile(join(host.directory, 'state/lineage.json'), 'utf8'), PATIENT)
        .toContain(peerUrl);
      expect((await lab.ask(host, 'snapshot.list', {})).snapshots).not.toEqual([]);

      await makeRoom(disk);
      await expectProtection(scene);
      expect(await outputOf(scene, 'status')).not.toContain('The log is not followed');
      expect(await lab.agentLog(host)).not.toContain(UNEXPECTED);
    },
  );
});

test('an agent that cannot write its own log serves, and stops when it is asked to', async () => {
  await using scene = await openHealthyScene({
    hosts: 1,
    launcher: () => ['sh', '-c', 'exec "$@" 2>/dev/full', 'sh'],
  });
  const pid = scene.lab.agentPid(scene.lab.host(0));
  process.kill(pid, 'SIGTERM');
  await expect.poll(() => existsSync(`/proc/${pid}`), PATIENT).toBe(false);
});

test('an agent logs a rejection that nothing handles, and goes on', async () => {
  const planted = `process.on('SIGUSR2', () => Promise.reject(new Error('planted')))`;
  await using scene = await openScene({
    hosts: 1,
    env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(planted)}` },
  });
  const { lab } = scene;
  const host = lab.host(0);
  process.kill(lab.agentPid(host), 'SIGUSR2');
  await expect.poll(() => lab.agentLog(host), PATIENT).toContain(UNEXPECTED);
  expect((await lab.ask(host, 'status', {})).pid).toBe(lab.agentPid(host));
});
