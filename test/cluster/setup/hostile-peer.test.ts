import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { formatManifest, type SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import {
  clusterIdAt,
  contentsOf,
  expectContentsEverywhere,
  loseMembers,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  run,
  save,
  threeOf,
  untilQuorumIsLost,
} from '../restore-scene.ts';
import { ask, impersonate } from './impersonate.ts';

const FORGED = '20990101T000000Z-abcdef';
const FORGED_CLUSTER = 'f'.repeat(16);

/** Keeps 200 silent connections to each host open until the result is disposed. */
function flood(hosts: readonly LabHost[]): Disposable {
  const open = new Set<Socket>();
  let isOver = false;
  const dial = (port: number): void => {
    if (isOver) return;
    const socket = connect(port, '127.0.0.1');
    open.add(socket);
    socket.on('error', () => undefined);
    socket.once('close', () => {
      open.delete(socket);
      setTimeout(dial, 500, port);
    });
  };
  for (const { meshPort } of hosts) for (let count = 0; count < 200; count += 1) dial(meshPort);
  return {
    [Symbol.dispose]: () => {
      isOver = true;
      for (const socket of open) socket.destroy();
    },
  };
}

test('the false report of one peer stops no etcd, and strangers on the network do not prevent a restore', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 300);
  await save(scene, h1);
  const held = await contentsOf(scene, h1);
  const clusterId = await clusterIdAt(scene, h1);
  await loseMembers(scene, [h2, h3]);
  await untilQuorumIsLost(scene, [h1]);
  await scene.lab.stopAgent(h3, 'SIGTERM');
  const pid = await scene.lab.etcdPid(h1);
  const fence = async () => (await scene.lab.ask(h1, 'status', {})).fence;

  const forged = {
    generations: [
      {
        operation: FORGED,
        clusterId: FORGED_CLUSTER,
        parentClusterId: clusterId,
        restoredRevision: 1,
        snapshotId: 'forged',
        finishedAt: '2099-01-01T00:00:00Z',
      },
    ],
    identity: { clusterId: FORGED_CLUSTER, memberId: FORGED_CLUSTER },
  };
  await using peer = await impersonate(scene, h3, h1);
  expect(await ask(peer, 'generation.exchange', forged)).toMatchObject({ kind: 'response' });
  await expect.poll(fence, PATIENT).toMatchObject({ state: 'reported', operations: [FORGED] });
  expect(await scene.lab.etcdPid(h1)).toBe(pid);

  const hosts = Array<object>(300_000).fill({});
  expect(await ask(peer, 'restore.advance', { plan: { version: 1, decided: { hosts } } })).toMatchObject({
    kind: 'failure',
    code: 'FRAME_INVALID',
  });

  expect((await scene.lab.cli(h1, 'member', 'unfence', FORGED, '--yes')).exitCode).toBe(0);
  await expect.poll(fence, PATIENT).toBeUndefined();
  expect(await ask(peer, 'generation.exchange', forged)).toMatchObject({
    result: { generations: [], identity: { clusterId } },
  });
  expect(await scene.lab.etcdPid(h1)).toBe(pid);
  await peer[Symbol.asyncDispose]();

  using _flood = flood(scene.hosts);
  await scene.lab.startAgent(h3);
  // The agent answers commands before it has its links.
  await expect
    .poll(async () => (await scene.lab.ask(h1, 'status', {})).peers.map(({ state }) => state), PATIENT)
    .toEqual(['connected', 'connected']);
  const { exitCode } = await run(scene, h1, await plan(scene, h1));
  expect(exitCode).toBe(0);
  await expectContentsEverywhere(scene, held);
  const log = await readFile(join(h1.directory, 'agent.log'), 'utf8');
  expect(log).toMatch(/127\.0\.0\.1: .*refused connections from other hosts/);
});

/** Stores a file of random bytes on a host, as a verified snapshot from 2099 with the highest revision. */
async function forgeSnapshot(host: LabHost, real: SnapshotManifest): Promise<string> {
  const id = `20990101T000000Z-${host.name}-r999999-abcdef`;
  const directory = join(host.directory, 'state', 'snapshots', id);
  await mkdir(directory, { recursive: true });
  await writeFile(join(directory, 'snapshot.db'), randomBytes(real.sizeBytes));
  const takenAt = '2099-01-01T00:00:00.000Z';
  const manifest = { ...real, id, takenAt, agent: host.name, revision: 999_999, sha256: 'f'.repeat(64) };
  await writeFile(join(directory, 'manifest.json'), formatManifest(manifest));
  return id;
}

variant(
  'a forged snapshot from 2099 damages no host, and the restore succeeds from an own backup',
  async () => {
    await using scene = await openHealthyScene({ hosts: 3 });
    const [h1, h2, h3] = threeOf(scene);
    await putKeys(h1, 300);
    const own = await save(scene, h1);
    const held = await contentsOf(scene, h1);
    const forged = await forgeSnapshot(h3, own);
    await loseMembers(scene, [h2, h3]);
    await untilQuorumIsLost(scene, [h1]);
    const pid = await scene.lab.etcdPid(h1);

    const made = await plan(scene, h1, '--snapshot', forged);
    expect((await run(scene, h1, made)).exitCode).not.toBe(0);
    expect(await scene.lab.etcdPid(h1)).toBe(pid);
    expect(await readdir(join(h1.directory, 'state', 'snapshots'))).toContain(own.id);

    const { exitCode } = await run(scene, h1, await plan(scene, h1, '--snapshot', own.id));
    expect(exitCode).toBe(0);
    await expectContentsEverywhere(scene, held);
  },
);
