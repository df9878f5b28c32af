import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readWal } from '../../../src/etcd/wal/read/read-wal.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { variant } from '../../support/all-cases.ts';
import { etcdctl } from '../../support/etcd/etcd-process.ts';
import { replayWholeLog } from '../../support/etcd/replay-whole-log.ts';
import { writeUntilKilled } from '../../support/etcd/write-load.ts';
import { killForGood } from '../kill-for-good.ts';
import { etcdThatMayFail, flags } from '../obstacles.ts';
import {
  loseMembers,
  openHealthyScene,
  plan,
  putKeys,
  run,
  save,
  threeOf,
  untilQuorumIsLost,
  type Scene,
} from '../restore-scene.ts';

/** The number of clusters that lose one disk. */
const RUNS = Number(process.env['LIFEBOAT_DEAD_CLUSTERS'] ?? 1);
const NEVER = new AbortController().signal;
const TIMEOUT_MS = 180_000;
const NEWEST = ['--from-member', '--skip-hash-check', '--reason', 'all members are dead'];
const ALL_KEYS = ['get', '', '--prefix', '--keys-only'];

interface DeadCluster {
  readonly plan: RestorePlan;
  readonly acknowledged: readonly string[];
}

/** Kills a busy cluster, and removes the data of some members. Plans a restore from the newest data. */
async function loseBusyCluster(scene: Scene, lost: readonly number[]): Promise<DeadCluster> {
  const members = scene.hosts.map(({ name, clientUrl: endpoint }) => ({ name, endpoint }));
  const acknowledged = await writeUntilKilled(members, () => killForGood(scene));
  expect(acknowledged.length).toBeGreaterThan(50);
  const wiped = lost.map((index) => scene.lab.host(index));
  for (const host of wiped) await rm(join(host.dataDir, 'member'), { recursive: true });
  const made = await plan(scene, scene.lab.host(0), ...NEWEST);
  // Only now, because a start that began before the removal would create a new member.
  for (const host of wiped) await flags.refusesOldData(host).clear();
  return { plan: made, acknowledged };
}

test.each(Array.from({ length: RUNS }, (_, round) => round))(
  'all members are killed and one disk is lost: the restore has every acknowledged write (%i)',
  async (round) => {
    await using scene = await openHealthyScene({ hosts: 3, etcdProgram: etcdThatMayFail });
    const [h1] = threeOf(scene);
    const { plan: made, acknowledged } = await loseBusyCluster(scene, [round % 3]);
    expect(made.measured).toMatchObject({ lostRevisions: 0, lostAtMost: 0 });

    const { view } = await run(scene, h1, made);
    expect(view).toMatchObject({ phase: 'finished', lostRevisions: 0, lostAtMost: 0 });
    const keys = new Set((await scene.lab.ctl(h1, ...ALL_KEYS)).split('\n'));
    expect(acknowledged.filter((key) => !keys.has(key))).toEqual([]);
  },
  TIMEOUT_MS,
);

variant(
  'two disks are lost: the restore has the whole log of the third member, and the plan says what is unknown',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3, etcdProgram: etcdThatMayFail });
    const [h1, h2] = threeOf(scene);
    const { plan: made } = await loseBusyCluster(scene, [0, 2]);
    expect(made.decided.snapshot.takenBy).toBe('h2');
    expect(made.measured).toMatchObject({
      lossUnknown: expect.stringContaining('the data of only 1 of 3 members could be read') as string,
    });
    await using replayed = await replayWholeLog(h2.dataDir);
    const keys = await etcdctl(replayed.endpoint, ALL_KEYS);

    expect((await run(scene, h1, made)).view.phase).toBe('finished');
    expect(await scene.lab.ctl(h2, ...ALL_KEYS)).toBe(keys);
  },
  TIMEOUT_MS,
);

variant(
  'a member without a leader keeps running: the restore has its whole log, also the end that it never applied',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3 });
    const [h1, h2, h3] = threeOf(scene);
    const members = scene.hosts.map(({ name, clientUrl: endpoint }) => ({ name, endpoint }));
    await writeUntilKilled(members, () => loseMembers(scene, [h2, h3]));
    await untilQuorumIsLost(scene, [h1]);
    const made = await plan(scene, h1, ...NEWEST);
    expect(made.decided.snapshot).toMatchObject({ takenBy: 'h1', kind: 'copied' });
    const { lastTerm: term, lastIndex: index } = await readWal(join(h1.dataDir, 'member', 'wal'), NEVER);
    expect(made.decided.snapshot.logEnd).toMatchObject({ term, index });

    expect((await run(scene, h1, made)).view.phase).toBe('finished');
    const setAside = (await readdir(h1.dataDir)).find((name) => name.startsWith('member.before-'));
    const old = join(scene.directory, 'old');
    await mkdir(old);
    await rename(join(h1.dataDir, setAside ?? ''), join(old, 'member'));
    await using replayed = await replayWholeLog(old);
    expect(await scene.lab.ctl(h1, ...ALL_KEYS)).toBe(await etcdctl(replayed.endpoint, ALL_KEYS));
  },
  TIMEOUT_MS,
);

variant(
  'with all logs, the loss is exact, although only etcd knows which deletions changed a key',
  async () => {
    // The database gets none of the following writes before the kill.
    const etcdFlags = ['--backend-batch-interval', '1h'];
    await using scene = await openHealthyScene({ hosts: 3, etcdProgram: etcdThatMayFail, etcdFlags });
    const h1 = scene.lab.host(0);
    await scene.lab.ctl(h1, 'put', 'a', 'b');
    await save(scene, h1);
    await putKeys(h1, 300);
    for (const key of ['absent', 'absent too']) await scene.lab.ctl(h1, 'del', key);
    await killForGood(scene);

    const made = await plan(scene, h1, '--no-test-restore');

    expect(made.measured).toMatchObject({ lostRevisions: 3, lostAtMost: 3 });
    expect((await run(scene, h1, made)).view).toMatchObject({ lostRevisions: 3, lostAtMost: 3 });
  },
);
