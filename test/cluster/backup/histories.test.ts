import { execa } from 'execa';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isRestoredBase } from '../../../src/backup/catalog/ranking/base-index.ts';
import { historyIdOf } from '../../../src/formats/cluster/history.ts';
import type { WantedPoint } from '../../../src/formats/log/point.ts';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { forceLaggingMember } from '../forced-cluster.ts';
import {
  contentsOf,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  save,
  threeOf,
  untilQuorumIsLost,
  type Scene,
} from '../restore-scene.ts';

async function whileDown({ lab, hosts }: Scene, change: (host: LabHost) => Promise<unknown>): Promise<void> {
  await Promise.all(hosts.map((host) => lab.stopAgent(host, 'SIGTERM')));
  await Promise.all(hosts.map(change));
  await Promise.all(hosts.map((host) => lab.startAgent(host)));
}

async function endedOn({ lab }: Scene, host: LabHost) {
  return (await lab.ask(host, 'status', {})).problems?.find(({ id }) => id === 'history-ended');
}

async function fetchPoint({ lab }: Scene, host: LabHost, point: WantedPoint) {
  return await lab.ask(host, 'snapshot.point', { point, identities: [] });
}

test('disks that are put back end the history on all hosts, and one command accepts that', async () => {
  await using scene = await openHealthyScene({
    hosts: 2,
    overrides: () => ({ snapshots: { log: {}, keep: { last: 1 } } }),
  });
  const { lab } = scene;
  const [h1, h2] = [lab.host(0), lab.host(1)];
  await putKeys(h1, 1, '/both/');
  await whileDown(scene, ({ dataDir }) =>
    execa('cp', ['-a', '--sparse=always', dataDir, `${dataDir}.earlier`]),
  );
  await lab.untilHealthy();
  await putKeys(h1, 900, '/old/');
  const old = await save(scene, h1);
  await putKeys(h1, 1, '/old-end/');
  await lab.cli(h1, 'changes', '--since', 'now');
  await whileDown(scene, async ({ dataDir }) => {
    await rm(dataDir, { recursive: true });
    await rename(`${dataDir}.earlier`, dataDir);
  });
  await lab.untilHealthy();
  await putKeys(h1, 2, '/new/');

  const history = historyIdOf(old);
  for (const host of scene.hosts)
    await expect
      .poll(async () => (await endedOn(scene, host))?.steps[0]?.command, PATIENT)
      .toBe(`lifeboat restore plan --history ${history} --discard-current`);
  await expect
    .poll(
      async () => (await save(scene, h1)).history?.origin === (await save(scene, h2)).history?.origin,
      PATIENT,
    )
    .toBe(true);
  expect((await fetchPoint(scene, h2, { by: 'now' })).manifest.keyCount).toBe(3);
  const { decided, measured } = await plan(scene, h2, '--discard-current');
  expect(decided.snapshot.keyCount).toBe(3);
  expect(measured.warnings.join()).toContain(`--history ${history}`);
  expect((await refused(scene, h1, 'snapshot', 'fetch', '--revision', `${old.revision}`)).message).toContain(
    `--history ${history}`,
  );

  await expect
    .poll(async () => (await lab.cli(h2, 'history', 'accept')).stdout, PATIENT)
    .toContain(`in place of ${history}`);
  await expect.poll(() => endedOn(scene, h1), PATIENT).toBeUndefined();
  expect((await lab.ask(h1, 'status', {})).etcd.snapshotAhead).toBeUndefined();
  await expect
    .poll(async () => (await lab.ask(h1, 'cluster.status', {})).proposals, PATIENT)
    .toMatchObject([{ action: 'nothing' }]);
  expect((await fetchPoint(scene, h2, { by: 'now', history })).manifest.keyCount).toBe(902);
});

variant(
  'after --force-new-cluster on a member that was behind, the pieces of its peers are another history',
  async () => {
    await using scene = await openHealthyScene({
      hosts: 3,
      overrides: () => ({ snapshots: { log: {}, copies: 0 } }),
    });
    const [h1, h2] = threeOf(scene);
    const lost = await forceLaggingMember(scene);

    await expect.poll(() => endedOn(scene, h1), PATIENT).toBeDefined();
    const held = await contentsOf(scene, h1);
    for (const host of [h1, h2])
      expect((await fetchPoint(scene, host, { by: 'now' })).manifest.keyCount).toBe(held.length);
    const history = historyIdOf(lost);
    expect((await fetchPoint(scene, h1, { by: 'now', history })).manifest.keyCount).toBe(lost.keyCount);
  },
);

variant(
  'without the log, a cluster that was founded again stays a problem beyond the old revision',
  async () => {
    await using scene = await openHealthyScene({
      hosts: 1,
      overrides: () => ({ snapshots: { keep: { last: 1 } } }),
    });
    const { lab } = scene;
    const host = lab.host(0);
    await putKeys(host, 200, '/old/');
    const held = await contentsOf(scene, host);
    await save(scene, host);
    await whileDown(scene, ({ dataDir }) => rm(dataDir, { recursive: true }));
    await lab.ask(host, 'member.start', { newCluster: true, requestedBy: 'test' });
    await lab.untilHealthy();
    await putKeys(host, 500, '/new/');
    await save(scene, host);

    await expect.poll(() => endedOn(scene, host), PATIENT).toBeDefined();
    const options = (await endedOn(scene, host))?.steps[0]?.command?.split(' ').slice(3) ?? [];
    const advised = await plan(scene, host, ...options);
    expect(advised.measured.proposals?.map(({ command }) => command).join()).not.toContain('--history');
    expect((await run(scene, host, advised)).view.phase).toBe('finished');
    expect(await contentsOf(scene, host)).toEqual(held);
    expect(await endedOn(scene, host)).toBeUndefined();
  },
);

test('after a difference, the plain restore has the data of the member without a proof, and that is the next base', async ({
  skip,
}) => {
  await using scene = await openHealthyScene({
    hosts: 2,
    overrides: () => ({ snapshots: { log: {}, copies: 0 } }),
  });
  const { lab } = scene;
  const [h1, h2] = [lab.host(0), lab.host(1)];
  await putKeys(h1, 1);
  const base = await save(scene, h1);
  skip(!/^3\.[456]\./.test(base.etcdVersion ?? ''), 'etcd 3.7 replays the reads of a transaction');
  // The other member applies the transaction. Its agent would make that a dispute.
  const otherPid = await lab.etcdPid(h2);
  await lab.stopAgent(h2, 'SIGKILL');
  const success = [
    { request_put: { key: btoa('refused') } },
    { request_range: { key: btoa('a'), revision: 999 } },
  ];
  expect(
    (await fetch(`${h1.clientUrl}/v3/kv/txn`, { method: 'POST', body: JSON.stringify({ success }) })).ok,
  ).toBe(false);
  const later = async (host: LabHost) =>
    (await lab.ask(host, 'snapshot.list', {})).snapshots.filter(
      ({ history }) => (history?.index ?? Infinity) > (base.history?.index ?? 0),
    );
  await expect.poll(() => later(h1), PATIENT).not.toEqual([]);
  await putKeys(h1, 300, '/later/');
  await lab.cli(h1, 'changes', '--since', 'now');
  const held = await contentsOf(scene, h1);
  await rm(join(h2.dataDir, 'member'), { recursive: true });
  process.kill(otherPid, 'SIGKILL');
  await lab.startAgent(h2);
  await untilQuorumIsLost(scene, [h1]);
  for (const host of scene.hosts)
    for (const { id } of await later(host)) await lab.ask(host, 'snapshot.delete', { id, force: true });

  expect(await refused(scene, h1, 'restore', 'plan', '--at', 'now')).toMatchObject({
    code: 'LOG_GAP',
    message: expect.stringMatching(/^the replay differs/) as string,
  });
  expect((await run(scene, h1, await plan(scene, h1))).view.phase).toBe('finished');
  expect(await contentsOf(scene, h2)).toEqual(held);
  await expect
    .poll(async () => (await lab.cli(h2, 'status', '--all')).stdout, PATIENT)
    .toMatch(/h1 could not compare the restored values with the log: after entry \d+ of the log/);

  await putKeys(h1, 1, '/first/');
  const { revision = 0 } = (await lab.ask(h1, 'status', {})).etcd;
  await lab.ctl(h1, 'lease', 'grant', '600');
  await expect
    .poll(
      async () => (await lab.ask(h1, 'snapshot.list', {})).snapshots.find(isRestoredBase)?.revision,
      PATIENT,
    )
    .toBe(revision - 1);
  expect((await fetchPoint(scene, h1, { by: 'revision', revision })).manifest).toMatchObject({
    keyCount: held.length + 1,
    leaseCount: 0,
  });
});
