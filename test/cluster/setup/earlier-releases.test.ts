import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { ClusterStatus } from '../../../src/formats/status/cluster-status.ts';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import { joinCluster } from '../../../src/mesh/invitation/join-cluster.ts';
import { formatToken, parseToken } from '../../../src/mesh/invitation/token-text.ts';
import { buildRelease, programIn } from '../../../tools/release/build-release.ts';
import { recordedReleases } from '../../../tools/release/recorded-releases.ts';
import { untilLinked } from '../../../tools/release/use-cluster.ts';
import { makeRecipients } from '../../support/age-recipients.ts';
import { RUNS_ALL, variant } from '../../support/all-cases.ts';
import { LIFEBOAT, type LabHost } from '../../support/lab-cluster.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { lifeboat } from '../../support/lifeboat-command.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { forceLaggingMember } from '../forced-cluster.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  expectPhaseEverywhere,
  openHealthyScene,
  openScene,
  PATIENT,
  plan,
  planUndo,
  putKeys,
  refused,
  run,
  save,
  threeOf,
  type Scene,
} from '../restore-scene.ts';

const RELEASES = recordedReleases();
const FIRST = RELEASES[0]?.commit ?? '';
/** The releases whose agents work with those of today. The gate tests the newest one. */
const PEERS = RELEASES.slice(RUNS_ALL ? 2 : -1).map(({ commit }) => commit);
/** It refuses the fields of today's manifests. */
const STRICT = RUNS_ALL ? ['dcf06fc'] : [];
const KEEP_ETCD = { supervisor: { onAgentStop: 'leave' } };

const programs = new Map<string, string>();
beforeAll(async () => {
  for (const commit of new Set([FIRST, ...(RUNS_ALL ? ['9e1c9d9'] : []), '4ed57ab', ...STRICT, ...PEERS]))
    programs.set(commit, programIn(await buildRelease(commit)));
}, 600_000);

/** The hosts run an earlier release until `upgrade`. */
function hostsWith(commit: string, upgradedFirst: readonly string[] = []) {
  const upgraded = new Set(upgradedFirst);
  return {
    program: ({ name }: LabHost): string => (upgraded.has(name) ? LIFEBOAT : (programs.get(commit) ?? '')),
    upgrade: async (scene: Scene, host: LabHost): Promise<void> => {
      upgraded.add(host.name);
      await restart(scene, host);
      await untilLinked(scene.lab);
    },
  };
}

async function restart({ lab }: Scene, host: LabHost): Promise<void> {
  await lab.stopAgent(host, 'SIGTERM');
  await lab.startAgent(host);
}

variant(
  'after --force-new-cluster, a point has none of the lost writes that agents of 0.2.0 stored',
  async () => {
    await using scene = await openHealthyScene({
      hosts: 3,
      program: hostsWith('9e1c9d9', ['h1']).program,
      overrides: () => ({ snapshots: { log: {}, copies: 0 } }),
    });
    const { lab } = scene;
    const [h1] = threeOf(scene);
    await forceLaggingMember(scene);
    await expect
      .poll(async () => (await lab.ask(h1, 'status', {})).peers, PATIENT)
      .toMatchObject([{ state: 'connected' }, { state: 'connected' }]);
    await expect.poll(() => lab.ctl(h1, 'put', '/newer', '1'), PATIENT).toBe('OK');

    const { manifest } = await lab.ask(h1, 'snapshot.point', { point: { by: 'now' }, identities: [] });

    expect(manifest.keyCount).toBe((await contentsOf(scene, h1)).length);
  },
);

test.each(PEERS)(
  'agents of %s and of this release restore together, with either as the coordinator',
  async (commit) => {
    await using store = await temporaryDirectory(MOUNTED);
    const { recipients, identities } = await makeRecipients();
    const offsite = { directory: { path: join(store.path, 'copies') }, encryptTo: [recipients.classic] };
    const include = join(store.path, 'ca.key');
    await writeFile(include, 'a key');
    const { program, upgrade } = hostsWith(commit, ['h1']);
    await using scene = await openScene({
      hosts: 3,
      program,
      overrides: ({ name }) => ({ ...KEEP_ETCD, snapshots: { offsite, ...(name === 'h1' && { include }) } }),
    });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    await untilLinked(lab);
    const { hosts } = await lab.json<ClusterStatus>(h1, 'status', '--all');
    expect(new Set(hosts.map(({ release }) => release)).size).toBe(2);

    // Each coordinator restores a snapshot of the other release.
    let operation = '';
    for (const [coordinator, holder] of [
      [h1, h2],
      [h2, h1],
    ] as const) {
      await putKeys(h1, 100, `${coordinator.name}-`);
      const held = await contentsOf(scene, h1);
      const { id } = await save(scene, holder);
      await lab.json(holder, 'snapshot', 'push', id);
      await lab.json(holder, 'snapshot', 'pin', id, '--offsite', '--reason', 'mixed');
      const { copies } = await lab.ask(coordinator, 'snapshot.list-offsite', {});
      expect(copies.find((copy) => copy.id === id)).toMatchObject({ pinReason: 'mixed' });
      expect(copies.flatMap(({ signatureProblem }) => signatureProblem ?? [])).toEqual([]);
      // Only the copy of h1 has included files.
      const fetched = await lab.ask(h3, 'snapshot.fetch', { id, identities: [identities.classic] });
      expect(fetched.manifest.id).toBe(id);
      await lab.ctl(h1, 'put', 'after', 'the snapshot');
      const made = await plan(scene, coordinator, '--discard-current', '--snapshot', id);
      expect(await run(scene, coordinator, made)).toMatchObject({ exitCode: 0, view: { phase: 'finished' } });
      await expectPhaseEverywhere(scene, made, 'finished');
      await expectContentsEverywhere(scene, held);
      ({ operation } = made.decided);
    }

    for (const host of [h2, h3]) await upgrade(scene, host);
    expect((await run(scene, h3, await planUndo(scene, h3, operation))).view.phase).toBe('finished');
    expect(await lab.ctl(h1, 'get', 'after', '--print-value-only')).toBe('the snapshot');
  },
);

test('the command sends the path of a file to an agent of 0.3.0, which takes no bytes', async () => {
  await using scene = await openHealthyScene({ hosts: 1, program: hostsWith('4ed57ab').program });
  const host = scene.lab.host(0);
  const path = join(scene.directory, 'etcd.db');
  await putKeys(host, 3000);
  await scene.lab.ctl(host, 'snapshot', 'save', path);
  const today = (...args: string[]) => lifeboat(['--socket', host.socket, ...args]);

  expect((await today('snapshot', 'import', path)).stdout).toMatch(/keys +3,000/);
  expect((await today('restore', 'plan', '--file', path, '--discard-current')).stdout).toContain('--confirm');
  expect((await today('snapshot', 'import', '-')).stderr).toContain('systemctl restart lifeboat');
  // After an upgrade, the new unit reloads the old agent.
  const reloaded = await today('agent-reload', '--config', host.configFile, `${scene.lab.agentPid(host)}`);
  expect(reloaded).toMatchObject({
    exitCode: 0,
    stderr: expect.stringContaining('earlier release') as string,
  });
  await expect.poll(() => scene.lab.agentLog(host), PATIENT).toContain('read the configuration again');
});

test.each(PEERS)("agents of %s and of this release copy each other's snapshots", async (commit) => {
  const { program } = hostsWith(commit, ['h1']);
  await using scene = await openScene({
    hosts: 2,
    program,
    overrides: () => ({ ...KEEP_ETCD, snapshots: { copies: 1 } }),
    configure: (config, { name, configFile }) =>
      name === 'h1' ? { ...config, snapshots: { ...config['snapshots'], include: [configFile] } } : config,
  });
  const { lab } = scene;
  await untilLinked(lab);
  for (const [holder, receiver] of [scene.hosts, scene.hosts.toReversed()]) {
    if (holder === undefined || receiver === undefined) throw new Error('the lab has two hosts');
    await lab.ctl(holder, 'put', 'taken by', holder.name);
    const { id } = await save(scene, holder);
    // An agent looks for missing copies soon after its start.
    await restart(scene, receiver);
    await expect
      .poll(async () => (await lab.ask(receiver, 'snapshot.list', {})).snapshots, PATIENT)
      .toContainEqual(expect.objectContaining({ id, receivedFrom: holder.name }));
  }
});

test.each(STRICT)('a plan names the host that still runs %s', async (commit) => {
  await using scene = await openScene({
    hosts: 2,
    program: hostsWith(commit, ['h1']).program,
    overrides: () => KEEP_ETCD,
  });
  await untilLinked(scene.lab);
  await save(scene, scene.lab.host(0));
  for (const host of scene.hosts)
    expect((await refused(scene, host, 'restore', 'plan', '--discard-current')).message).toContain(
      'upgrade etcd-lifeboat on h2',
    );
});

test.each(PEERS)("agents of %s and of this release make points from each other's log", async (commit) => {
  let program = programs.get(commit) ?? '';
  await using scene = await openHealthyScene({
    hosts: 1,
    program: () => program,
    overrides: () => ({ ...KEEP_ETCD, snapshots: { log: {} } }),
  });
  const { lab } = scene;
  const host = lab.host(0);
  const warnings: string[][] = [];
  for (const reader of [LIFEBOAT, program]) {
    await putKeys(host, 1);
    const revision = (await save(scene, host)).revision + 2;
    await putKeys(host, 300);
    await lab.cli(host, 'changes', '--since', 'now');
    program = reader;
    await restart(scene, host);
    const { manifest, point } = await lab.ask(host, 'snapshot.point', {
      point: { by: 'revision', revision },
      identities: [],
    });
    const live = await lab.ctl(host, 'endpoint', 'hashkv', '--rev', `${revision}`);
    expect(live).toContain(`, ${manifest.hashKv?.hash ?? 'none'}`);
    expect(point.madeFrom).toContain('and the log');
    warnings.push(point.warnings);
  }
  // The pieces of 0.2.0 have no checkpoints.
  const areUnchecked = warnings.map((each) => each.map((text) => text.includes('not checked in full')));
  expect(areUnchecked).toEqual([commit === '9e1c9d9' ? [true] : [], []]);
});

test.each([...STRICT, ...PEERS])(
  'a host joins an agent of %s, and can repeat that with any token',
  async (commit) => {
    await using scene = await openScene({
      hosts: 2,
      started: 0,
      program: hostsWith(commit, ['h2']).program,
      configure: ({ mesh = {}, ...config }) => ({ ...config, mesh: { listen: mesh['listen'] } }),
    });
    const { lab } = scene;
    const [h1, h2] = [lab.host(0), lab.host(1)];
    await createIdentity(identityOf(h1));
    await lab.startAgent(h1);
    const { address, token } = await lab.ask(h1, 'mesh.invite', { replaceKey: false, requestedBy: 'test' });
    const { stateDir, ...self } = identityOf(h2);
    const { signal } = new AbortController();
    const joinWith = async (given: string) =>
      (await joinCluster({ address, token: given, self, stateDir, signal })).peers;
    const wrong = formatToken({ ...parseToken(token), secret: '1'.repeat(32) });

    await expect(joinWith(wrong)).rejects.toThrow('the token is wrong');
    expect(await joinWith(token)).toEqual(['h1']);
    await expect.poll(() => joinWith(wrong), PATIENT).toEqual(['h1']);
  },
);

test(`a plan names the hosts that still run ${FIRST}, and after their upgrade its restore can be undone`, async () => {
  const { program, upgrade } = hostsWith(FIRST);
  await using scene = await openScene({
    hosts: 3,
    program,
    overrides: () => KEEP_ETCD,
    configure: ({ snapshots: _, ...config }) => config,
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await untilLinked(lab);
  await save(scene, h1);
  await lab.ctl(h1, 'put', 'after', 'the snapshot');
  const made = await plan(scene, h1, '--discard-current');
  await lab.json(h1, 'restore', 'run', '--confirm', made.hash);
  const { stderr } = await lifeboat(['--socket', h1.socket, 'drill', 'run']);
  expect(stderr).toContain('Restart it, so that it runs the installed release');
  await upgrade(scene, h1);

  for (const flags of [[], ['--without', 'h3']]) {
    expect(await refused(scene, h1, 'restore', 'plan', '--discard-current', ...flags)).toMatchObject({
      code: 'PEER_OUTDATED',
      exitCode: 3,
      message: expect.stringMatching(/upgrade etcd-lifeboat on h2; .*upgrade etcd-lifeboat on h3$/) as string,
    });
  }
  const { proposals } = await lab.ask(h1, 'cluster.status', {});
  expect(proposals).toMatchObject([
    { hosts: ['h2', 'h3'], what: expect.stringMatching(/^upgrade/) as string },
  ]);
  const { message } = await refused(scene, h2, 'restore', 'plan', '--discard-current');
  expect(message).toContain('upgrade etcd-lifeboat on h2');

  for (const host of [h2, h3]) await upgrade(scene, host);
  const undo = await planUndo(scene, h2, made.decided.operation);
  expect((await run(scene, h2, undo)).view.phase).toBe('finished');
  expect(await lab.ctl(h1, 'get', 'after', '--print-value-only')).toBe('the snapshot');
});
