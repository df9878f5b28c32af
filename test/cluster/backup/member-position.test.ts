import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { connectEtcd } from '../../../src/etcd/client/client.ts';
import { memberPathsOf } from '../../../src/etcd/data-directory/paths.ts';
import { isDisputed } from '../../../src/formats/snapshot/snapshot-dispute.ts';
import { readMemberData } from '../../../src/health/member-data/read-member-data.ts';
import { variant } from '../../support/all-cases.ts';
import { putMany } from '../../support/etcd/put-many.ts';
import { skipWrites } from '../../support/etcd/skip-writes.ts';
import { EARLY_SNAPSHOT_FLAGS, sendSnapshotTo } from '../../support/etcd/snapshot-from-leader.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { testVerifier } from '../../support/thread-programs.ts';
import { expectProblem, follow, problemIds } from '../health/shown-problems.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  save,
  threeOf,
  untilQuorumIsLost,
  type Scene,
} from '../restore-scene.ts';

const LOG = { log: {} };

function openHosts(hosts: number, snapshots: Record<string, unknown>): Promise<Scene> {
  return openHealthyScene({
    hosts,
    etcdFlags: EARLY_SNAPSHOT_FLAGS,
    overrides: () => ({ snapshots, supervisor: { onAgentStop: 'stop' } }),
  });
}

async function revisionOn({ lab }: Scene, host: LabHost): Promise<number | undefined> {
  return (await lab.ask(host, 'status', {})).etcd.revision;
}

async function readData(host: LabHost): ReturnType<typeof readMemberData> {
  const { signal } = new AbortController();
  const etcd = connectEtcd({ endpoint: host.clientUrl, requestTimeoutMs: 10_000 });
  const running = { etcd, status: await etcd.status(signal), members: [] };
  const own = { memberName: host.name, peerUrls: [] };
  const source = { files: memberPathsOf(host), own, verifier: testVerifier, running };
  return await readMemberData(source, signal).finally(() => {
    etcd.close();
  });
}

/**
 * Lets a member skip 20 writes. The compaction leaves no revision at which hashes can be compared.
 */
async function skipOn(scene: Scene, host: LabHost, other: LabHost): Promise<void> {
  const { lab } = scene;
  await putKeys(host, 1, 'first-');
  await save(scene, other);
  await lab.stopAgent(host, 'SIGTERM');
  await expect.poll(() => lab.ctl(other, 'put', 'second', ''), PATIENT).toContain('OK');
  await putMany({ endpoint: other.clientUrl }, 20);
  await lab.ctl(other, 'compact', `${await revisionOn(scene, other)}`);
  await skipWrites(host, other.clientUrl);
  await lab.startAgent(host);
  await lab.untilHealthy();
  await putKeys(other, 1, 'later-');
}

test('after a snapshot from the leader, no history ends, and a point on that host has all writes', async () => {
  await using scene = await openHosts(3, LOG);
  const { lab, hosts } = scene;
  const roles = await Promise.all(hosts.map(async (host) => (await lab.ask(host, 'status', {})).etcd));
  const leader = lab.host(roles.findIndex(({ memberId, leaderId }) => memberId === leaderId));
  const follower = lab.host(hosts.findIndex((host) => host !== leader));
  await putKeys(leader, 1);
  await save(scene, leader);

  const index = await sendSnapshotTo({ ...follower, pid: await lab.etcdPid(follower) }, leader.clientUrl);
  const revision = await revisionOn(scene, leader);
  await expect.poll(() => revisionOn(scene, follower), PATIENT).toBe(revision);
  expect(await readData(follower)).toMatchObject({ data: { revision, lastIndex: index } });
  expect((await save(scene, follower)).history?.index).toBe(index);
  // A new connection makes the follower's agent compare its log with that of the peer.
  const third = lab.host(hosts.findLastIndex((host) => host !== leader));
  await lab.stopAgent(third, 'SIGKILL');
  await lab.startAgent(third);
  const agreement = async () => (await lab.cli(follower, '--verbose', 'doctor')).stdout;
  await expect.poll(agreement, PATIENT).toMatch(/^ok +etcd.agreement/m);
  const at = new Date().toISOString();

  await expect.poll(() => problemIds(scene, follower), PATIENT).toEqual([]);
  await putKeys(leader, 1, 'later-');
  const { decided } = await plan(scene, follower, '--at', at, '--discard-current');
  expect(decided.snapshot.revision).toBe(revision);
  expect(await lab.agentLog(follower)).not.toMatch(/does not continue a history|the members disagree/);
});

test('a member that skipped writes is named, and a restore has them also when it alone is left', async () => {
  await using scene = await openHosts(3, LOG);
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await skipOn(scene, h3, h1);

  await expect.poll(async () => isDisputed(await save(scene, h3)), PATIENT).toBe(true);
  const problems = async () => (await lab.ask(h1, 'status', {})).problems;
  await expect
    .poll(problems, PATIENT)
    .toContainEqual(expect.objectContaining({ id: 'members-disagree', hosts: ['h3'] }));
  await putMany({ endpoint: h1.clientUrl }, 5);
  const revision = await revisionOn(scene, h1);
  await lab.ctl(h3, 'get', 'any');

  // The agent of h3 starts again when no member is left to ask.
  await Promise.all([h1, h2].map((host) => lab.stopAgent(host, 'SIGTERM')));
  await Promise.all([h1, h2].map((host) => rm(join(host.dataDir, 'member'), { recursive: true })));
  await lab.stopAgent(h3, 'SIGKILL');
  await Promise.all(scene.hosts.map((host) => lab.startAgent(host)));
  await untilQuorumIsLost(scene, [h3]);

  const { decided, measured } = await plan(scene, h3);
  expect(decided.snapshot.revision).toBe(revision);
  expect(measured.warnings).toContainEqual(expect.stringContaining('does not use the database of h3'));
  const byRevision = await plan(scene, h3, '--revision', `${(revision ?? 0) - 1}`);
  expect(byRevision.decided.snapshot.revision).toBe((revision ?? 0) - 1);
  const fromMember = ['--from-member', '--skip-hash-check', '--reason', 'test'];
  expect((await refused(scene, h1, 'restore', 'plan', ...fromMember)).message).toContain('--from-member h3');
});

variant(
  'without the log, each output names that member, and the printed repair ends the dispute',
  async () => {
    await using scene = await openHosts(3, {});
    const [h1, , h3] = threeOf(scene);
    await skipOn(scene, h3, h1);
    const contents = await contentsOf(scene, h1);

    const { hosts, steps } = await expectProblem(scene, h1, 'members-disagree', 'etcd.agreement');
    expect(hosts).toEqual(['h3']);
    expect(isDisputed(await save(scene, h3))).toBe(true);
    await follow(scene, steps);

    await expectContentsEverywhere(scene, contents);
    await expect.poll(() => problemIds(scene, h1), PATIENT).toEqual([]);
    expect(isDisputed(await save(scene, h3))).toBe(false);
  },
);

variant('under load, doctor finds the members equal, and names nobody', async () => {
  await using scene = await openHosts(3, LOG);
  const [h1, h2] = threeOf(scene);
  const writing = { goesOn: true };
  const writes = (async () => {
    while (writing.goesOn) await putMany({ endpoint: h1.clientUrl }, 200);
  })();
  try {
    const doctor = async () => (await scene.lab.cli(h2, '--verbose', 'doctor')).stdout;
    await expect.poll(doctor, PATIENT).toMatch(/^ok +etcd.agreement/m);
  } finally {
    writing.goesOn = false;
    await writes;
  }
  for (const host of scene.hosts)
    expect(await scene.lab.agentLog(host)).not.toContain('the members disagree');
});
