import { mkdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { connectEtcd } from '../../../src/etcd/client/client.ts';
import { RUNS_ALL } from '../../support/all-cases.ts';
import type { LabOptions } from '../../support/lab-cluster.ts';
import { putInTransactions } from '../../support/etcd/put-many.ts';
import { openHealthyScene, PATIENT, refused, save } from '../restore-scene.ts';

/** Two segments of etcd's log, the reserve for two more, and a few snapshots. */
const DISK_MIB = 420;
const DATABASE_MIB = 20;
const SNAPSHOTS = 8;
/** The disk has room for the segments of the log that etcd keeps, and for less than `KEPT` snapshots. */
const UNDER_LOAD = { rounds: 300, pauseMs: 2000, cron: '*/10 * * * * *', diskMib: 1024 };
const KEPT = 24;

/** One file system for etcd and the snapshots, in a mount namespace of the agent. */
const onSmallDisk =
  (sizeMib: number): NonNullable<LabOptions['launcher']> =>
  ({ directory, dataDir }) => {
    const disk = `${directory}/disk`;
    for (const path of [disk, dataDir]) mkdirSync(path, { recursive: true });
    const script = [
      'set -e',
      `mount -t tmpfs -o size=${sizeMib}m,mode=700 tmpfs ${disk}`,
      `mkdir -m 700 ${disk}/etcd`,
      `mount --bind ${disk}/etcd ${dataDir}`,
      'exec "$@"',
    ];
    return ['unshare', '--mount', '--propagation', 'private', 'sh', '-c', script.join('\n'), 'sh'];
  };

test.skipIf(process.getuid?.() !== 0)(
  'snapshots on the disk of etcd leave etcd its space, and the newest one replaces the oldest (only root can mount)',
  async () => {
    await using scene = await openHealthyScene({
      hosts: 1,
      launcher: onSmallDisk(DISK_MIB),
      overrides: ({ directory }) => ({ snapshots: { directory: `${directory}/disk/snapshots` } }),
    });
    const host = scene.lab.host(0);
    await putInTransactions({ endpoint: host.clientUrl }, DATABASE_MIB * 100, 10_000);
    const taken: string[] = [];
    for (let count = 0; count < SNAPSHOTS; count += 1) {
      await scene.lab.ctl(host, 'put', 'count', String(count));
      taken.push((await save(scene, host)).id);
    }

    const { snapshots } = await scene.lab.ask(host, 'snapshot.list', {});
    const kept = snapshots.map(({ id }) => id);
    expect(kept[0]).toBe(taken.at(-1));
    expect(kept.length).toBeLessThan(SNAPSHOTS);
    expect(kept).toEqual(taken.slice(-kept.length).reverse());
    const { hosts } = await scene.lab.ask(host, 'doctor', { all: false });
    expect(hosts[0]?.checks.find(({ id }) => id === 'snapshots.space')?.status).toBe('warn');

    // The database has grown so much that its next snapshot would take the space of etcd.
    await putInTransactions({ endpoint: host.clientUrl }, 4 * DATABASE_MIB * 100, 10_000);
    await expect
      .poll(() => refused(scene, host, 'snapshot', 'save'), PATIENT)
      .toMatchObject({
        code: 'NO_SPACE',
        message: expect.stringContaining('must stay free for etcd on the same disk') as string,
      });
    expect((await scene.lab.ask(host, 'status', {})).snapshots.newestVerified?.id).toBe(taken.at(-1));
    await scene.lab.ctl(host, 'put', 'etcd', 'still serves');
  },
);

if (RUNS_ALL)
  test.skipIf(process.getuid?.() !== 0)(
    'etcd serves on a small disk while clients write and the schedule takes snapshots (only root can mount)',
    async () => {
      const schedule = { cron: UNDER_LOAD.cron, jitterSeconds: 0 };
      await using scene = await openHealthyScene({
        hosts: 1,
        launcher: onSmallDisk(UNDER_LOAD.diskMib),
        // By default, etcd removes no log within ten minutes, and fills any small disk alone.
        etcdFlags: ['--snapshot-count', '100'],
        overrides: ({ directory }) => ({
          snapshots: { directory: `${directory}/disk/snapshots`, schedule, keep: KEPT },
        }),
      });
      const { lab } = scene;
      const host = lab.host(0);
      const etcd = connectEtcd({ endpoint: host.clientUrl, requestTimeoutMs: 30_000 });
      const { signal } = new AbortController();
      for (let round = 1; round <= UNDER_LOAD.rounds; round += 1) {
        await putInTransactions({ endpoint: host.clientUrl }, 300, 10_000);
        const { revision } = await etcd.status(signal);
        if (round % 10 === 0) await etcd.compact({ revision }, signal);
        await sleep(UNDER_LOAD.pauseMs);
      }

      etcd.close();
      const { schedule: runs, snapshots } = await lab.ask(host, 'status', {});
      const { done = 0, failed = 0 } = runs?.counts ?? {};
      expect(done).toBeGreaterThan(failed);
      const age = Date.now() - Date.parse(snapshots.newestVerified?.takenAt ?? '');
      expect(age).toBeLessThan(60_000);
      expect((await lab.ask(host, 'snapshot.list', {})).snapshots.length).toBeLessThanOrEqual(KEPT);
      await lab.ctl(host, 'put', 'etcd', 'still serves');
    },
    UNDER_LOAD.rounds * 2 * UNDER_LOAD.pauseMs + 180_000,
  );
