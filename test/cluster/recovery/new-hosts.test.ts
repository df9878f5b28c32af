import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { walDirOf } from '../../../src/etcd/data-directory/paths.ts';
import { hasLog } from '../../../src/etcd/wal/records/wal-entries.ts';
import { readIdentity, writeAgents } from '../../../src/host/identity/own-identity.ts';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  advised,
  contentsOf,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  save,
  threeOf,
  type Scene,
} from '../restore-scene.ts';
import {
  failedChecks,
  joinThrough,
  loseDisk,
  makeKey,
  openKeyedScene,
  startCluster,
  startTogether,
  untilRecommended,
} from './keyed-scene.ts';

/** Types a recommended command. */
async function type({ lab }: Scene, host: LabHost, command: string, ...more: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await lab.cli(host, ...command.split(' ').slice(1), ...more);
  expect(exitCode, `${stdout}${stderr}`).toBe(0);
  return stdout;
}

test('a new host whose etcd waits for peers replaces the dead one by its agent name, which all hosts forget', async () => {
  await using scene = await openKeyedScene({
    hosts: 4,
    initialCluster: ({ name }) => (name === 'h4' ? [1, 2, 4] : undefined),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  const h4 = lab.host(3);
  await startCluster(scene);
  await loseDisk(scene, h3);
  await joinThrough(scene, h1, h4);
  await untilRecommended(scene, h4, ['lifeboat member replace m3']);
  await type(scene, h4, 'lifeboat member start --new-cluster --yes');
  await expect.poll(() => hasLog(walDirOf(h4)), PATIENT).toBe(true);
  await untilRecommended(scene, h1, ['lifeboat member replace m3']);

  expect(await refused(scene, h4, 'member', 'rejoin', '--yes')).toMatchObject({
    code: 'MEMBER_IS_NEW',
    message: expect.stringContaining('`lifeboat member replace m3`') as string,
    hint: expect.stringContaining('--enlarge') as string,
  });
  // etcd 3.4 itself adds no member while one is down.
  expect((await refused(scene, h4, 'member', 'rejoin', '--enlarge')).code).not.toBe('MEMBER_IS_NEW');
  const output = await type(scene, h4, 'lifeboat member replace h3 --yes');
  expect(output).toContain('h3 is no longer a peer');

  expect(await failedChecks(scene, h4)).toEqual([]);
  await save(scene, h1);
  const made = await plan(scene, h2, '--discard-current');
  expect(made.decided.hosts.map(({ agent }) => agent)).toEqual(['h1', 'h2', 'h4']);
  expect(made.measured.warnings.join('\n')).not.toContain('no agent');
  expect(await contentsOf(scene, h4)).toEqual(await contentsOf(scene, h1));
  const former = (await readIdentity(identityOf(h2).stateDir))?.agents.find(({ name }) => name === 'h3');
  expect(former).toEqual({ name: 'h3', version: 2, certificates: [expect.any(String)] });
});

variant(
  'a new host that founded its own empty cluster replaces a member, also if its agent is killed meanwhile',
  async () => {
    await using scene = await openKeyedScene({
      hosts: 4,
      initialCluster: ({ name }) => (name === 'h4' ? [4] : undefined),
    });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    const h4 = lab.host(3);
    await startCluster(scene);
    await loseDisk(scene, h3);
    await joinThrough(scene, h1, h4);
    await untilRecommended(scene, h4, ['lifeboat member replace m3']);
    await type(scene, h4, 'lifeboat member start --new-cluster --yes');
    await untilRecommended(scene, h4, ['lifeboat member replace m3 --stop-etcd']);
    expect((await refused(scene, h4, 'member', 'replace', 'm3', '--yes')).message).toContain('--stop-etcd');

    const { plan: made } = await lab.ask(h4, 'member.plan', { replace: 'm3', stopEtcd: true });
    lab.ask(h4, 'member.join', { planHash: made.hash, requestedBy: 'test' }).catch(() => undefined);
    // From here on, the cluster no longer lists the dead member.
    const record = join(identityOf(h4).stateDir, 'join.json');
    await expect.poll(() => readFile(record, 'utf8'), PATIENT).toContain('add-member');
    await lab.stopAgent(h4, 'SIGKILL');
    await lab.startAgent(h4);
    const peersOf = async (host: LabHost): Promise<string[]> =>
      (await lab.ask(host, 'status', {})).peers.map(({ name }) => name);
    await expect.poll(() => peersOf(h2), PATIENT).toEqual(['h1', 'h4']);
    expect(await contentsOf(scene, h4)).toEqual(await contentsOf(scene, h1));
  },
);

variant('if the configuration names the peers, a replacement says what to edit', async () => {
  await using scene = await openHealthyScene({
    hosts: 4,
    started: 3,
    configure: ({ supervisor = {}, ...config }) => {
      const command = (supervisor['command'] as string[]).map((word) => word.replace(/,h4=.*/, ''));
      return { ...config, supervisor: { ...supervisor, command } };
    },
  });
  const h4 = scene.lab.host(3);
  await loseDisk(scene, scene.lab.host(2));
  await scene.lab.startAgent(h4);
  await untilRecommended(scene, h4, ['lifeboat member replace h3']);
  expect(await type(scene, h4, 'lifeboat member replace h3 --yes')).toContain(
    'Remove h3 from `mesh.peers` on all hosts',
  );
});

variant(
  'both sides report a reinstalled host, and the hints lead to a restore and back to three members',
  async () => {
    await using scene = await openKeyedScene({ hosts: 3 });
    const { lab } = scene;
    const [h1, h2, h3] = threeOf(scene);
    await startCluster(scene);
    await save(scene, h1);
    const held = await contentsOf(scene, h1);
    const others =
      (await readIdentity(identityOf(h1).stateDir))?.agents.filter(({ name }) => name !== 'h2') ?? [];
    for (const host of [h2, h3]) await loseDisk(scene, host);
    const own = await makeKey(h2);
    await writeAgents(identityOf(h2).stateDir, [...others, ...own]);
    await lab.startAgent(h2);

    const invite = 'lifeboat invite h2 --replace-key';
    const advice = `Run \`${invite}\` on h1, and the line that it prints on h2`;
    for (const host of [h1, h2]) {
      await expect.poll(async () => (await lab.cli(host, 'status')).stdout, PATIENT).toContain(advice);
      const outputs = await Promise.all(
        [['status', '--all'], ['doctor'], ['restore', 'plan'], ['member', 'rejoin']].map(async (words) => {
          const { stdout, stderr } = await lab.cli(host, ...words);
          return `${stdout}${stderr}`.replaceAll(` --socket ${host.socket}`, '');
        }),
      );
      for (const output of outputs.slice(0, 3)) {
        expect(output).toContain('h2 was reinstalled');
        expect(output).toContain(invite);
        expect(output).toContain('lifeboat invite h3 --replace-key');
        expect(output).not.toMatch(/Node\.js|--without h2|--replace-key` on h2/);
      }
      expect(outputs[3]).toContain('lifeboat status --all');
    }

    await loseDisk(scene, h2);
    await joinThrough(scene, h1, h2, true);
    await expect
      .poll(async () => (await lab.cli(h1, 'restore', 'plan', '--without', 'h3')).exitCode, PATIENT)
      .toBe(0);
    const { view } = await run(scene, h1, await plan(scene, h1, '--without', 'h3'));
    expect(view.next).toContainEqual(expect.stringMatching(/^lifeboat member rejoin {2}# on h3/));
    await joinThrough(scene, h1, h3, true);
    await untilRecommended(scene, h3, ['lifeboat member rejoin']);
    await type(scene, h3, 'lifeboat member rejoin --yes');
    expect((await lab.ctl(h1, 'member', 'list')).trim().split('\n')).toHaveLength(3);
    expect(await contentsOf(scene, h3)).toEqual(held);
  },
);

variant('a host on which etcd failed without data is called wiped, and rejoins', async () => {
  await using scene = await openKeyedScene({ hosts: 3 });
  const { lab } = scene;
  const [h1, , h3] = threeOf(scene);
  await startCluster(scene);
  await loseDisk(scene, h3);
  await joinThrough(scene, h1, h3, true);
  // etcd ends with "member has already been bootstrapped".
  await lab.cli(h3, 'member', 'start', '--new-cluster', '--yes');
  const copy = async (): Promise<string> => (await refused(scene, h3, 'snapshot', 'copy')).message;
  await expect.poll(() => readFile(join(h3.dataDir, 'member/snap/db')), PATIENT).not.toHaveLength(0);
  await expect.poll(copy, PATIENT).toContain('this host is wiped');
  await expect.poll(async () => (await lab.ask(h3, 'status', {})).etcd.problem, PATIENT).toContain('wiped');
  await untilRecommended(scene, h3, ['lifeboat member rejoin']);
  expect((await lab.cli(h1, 'status', '--all')).stdout).toMatch(/^h3 +wiped/m);
  expect(await type(scene, h3, 'lifeboat member rejoin --yes')).toContain('none: this host is wiped');
});

variant('an empty cluster of two new hosts does not outvote the last host with data', async () => {
  await using scene = await openKeyedScene({
    hosts: 5,
    initialCluster: ({ name }) => (['h4', 'h5'].includes(name) ? [1, 4, 5] : undefined),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  const newHosts = [lab.host(3), lab.host(4)];
  await startCluster(scene);
  await save(scene, h1);
  const held = await contentsOf(scene, h1);
  for (const host of [h2, h3]) await loseDisk(scene, host);
  for (const host of newHosts) {
    await expect.poll(() => joinThrough(scene, h1, host), PATIENT).toBeUndefined();
    await expect
      .poll(async () => (await lab.cli(host, 'member', 'start', '--new-cluster', '--yes')).exitCode, PATIENT)
      .toBe(0);
  }
  const command = 'lifeboat restore plan --without h2 --without h3 --discard-current';
  await untilRecommended(scene, h1, [
    'lifeboat snapshot save',
    expect.stringMatching(/^bring h2 and h3 back/) as string,
    command,
  ]);
  const made = await plan(scene, h1, ...command.split(' ').slice(3));
  expect((await run(scene, h1, made)).view.phase).toBe('finished');
  for (const host of newHosts) expect(await contentsOf(scene, host)).toEqual(held);
});

variant(
  'new hosts are told to join first, then to fetch the off-site copy, and no plan recommends itself',
  async () => {
    await using store = await temporaryDirectory(MOUNTED);
    const identity = await generateX25519Identity();
    const offsite = { directory: { path: store.path }, encryptTo: [await identityToRecipient(identity)] };
    await using scene = await openKeyedScene({ hosts: 3, overrides: () => ({ snapshots: { offsite } }) });
    const { lab } = scene;
    const hosts = threeOf(scene);
    const [h1] = hosts;
    await startTogether(scene, hosts);
    await lab.untilHealthy();
    await putKeys(h1, 300);
    const { id } = await save(scene, h1);
    await lab.json(h1, 'snapshot', 'push');
    const identityFile = join(scene.directory, 'backup.key');
    await writeFile(identityFile, identity);
    const file = join(scene.directory, 'exported.db');
    await lab.json(h1, 'snapshot', 'export', id, file);
    const own = await makeKey(h1);
    const key = await Promise.all(
      ['key.pem', 'certificate.pem'].map(
        async (name) => [name, await readFile(join(identityOf(h1).stateDir, 'identity', name))] as const,
      ),
    );
    for (const host of hosts) await loseDisk(scene, host);
    // With its old key, h1 trusts the copy.
    await makeKey(h1);
    for (const [name, bytes] of key) await writeFile(join(identityOf(h1).stateDir, 'identity', name), bytes);
    await writeAgents(identityOf(h1).stateDir, own);
    await lab.startAgent(h1);

    const fetch = `lifeboat snapshot fetch ${id} --identity-file PATH`;
    await untilRecommended(scene, h1, ['lifeboat invite', fetch]);
    const alone = await plan(scene, h1, '--file', file, '--discard-current', '--allow-foreign');
    expect(alone.measured.warnings.join('\n')).toMatch(
      /no agent: m2, m3\. .* only one member\. .*`lifeboat invite`/,
    );

    await lab.stopAgent(h1, 'SIGTERM');
    for (const path of [h1.dataDir, join(identityOf(h1).stateDir, 'snapshots')])
      await rm(path, { recursive: true, force: true });
    await startTogether(scene, hosts);
    await lab.untilHealthy();
    await untilRecommended(scene, h1, [fetch]);
    for (const options of [[], ['--discard-current']]) {
      const { stderr } = await lab.cli(h1, 'restore', 'plan', ...options);
      expect(stderr).toContain(advised(h1, fetch));
      expect(stderr).not.toMatch(/lifeboat (--socket \S+ )?restore plan( --discard-current)?`?$/m);
    }
    await type(scene, h1, fetch.replace('PATH', identityFile));
    const [next] = (await lab.ask(h1, 'cluster.status', {})).proposals;
    expect(await type(scene, h1, next?.command ?? '')).toContain('restore run --confirm');
  },
);
