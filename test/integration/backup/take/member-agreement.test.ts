import { once } from 'node:events';
import { expect, test } from 'vitest';
import { newestSnapshots } from '../../../../src/backup/peers/fetch-copies.ts';
import { MemberAgreement } from '../../../../src/backup/take/member-agreement.ts';
import { createBackup, type Backup } from '../../../../src/backup/take/take-snapshot.ts';
import { databaseOf } from '../../../../src/etcd/data-directory/paths.ts';
import type { HashScope } from '../../../../src/formats/cluster/member-agreement.ts';
import { contradictionOf } from '../../../../src/formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import type { CallAgent } from '../../../../src/mesh/call-agent.ts';
import { damageValue } from '../../../support/etcd/damage.ts';
import { startMembers, type EtcdMembers } from '../../../support/etcd/etcd-members.ts';
import { backupOf, type TestBackup } from './backup-of.ts';

const NEVER = new AbortController().signal;
const PATIENT = { timeout: 30_000 };

interface Host extends TestBackup {
  readonly agreement: MemberAgreement;
}

/** Three hosts that call each other directly. */
async function hostsOf(
  cluster: EtcdMembers,
  opened: AsyncDisposable[],
  compareHashUpToBytes: number,
  beforeAnswer: (agent: string) => Promise<unknown> = () => Promise.resolve(),
): Promise<[Host, Host, Host]> {
  const hosts = new Map<string, Host>();
  const call = (async (agent, method, params, { signal }) => {
    await beforeAnswer(agent);
    return await hosts
      .get(agent)
      ?.agreement.handlers[method as 'member.hash']('peer', params as HashScope, signal);
  }) as CallAgent;
  const hostOf = async (index: number): Promise<Host> => {
    const agent = `h${index + 1}`;
    const made = await backupOf(cluster.member(index), { settings: { agent, compareHashUpToBytes } });
    const agreement = new MemberAgreement(made.options);
    const closing = new AbortController();
    const running = agreement.run({
      peers: { names: ['h1', 'h2', 'h3'].filter((name) => name !== agent), call },
      unlessRestoring: (work, signal) => work(signal),
      signal: closing.signal,
    });
    opened.push({
      [Symbol.asyncDispose]: async () => {
        closing.abort();
        await running;
        await made[Symbol.asyncDispose]();
      },
    });
    const host = { ...made, agreement, backup: createBackup({ ...made.options, judge: agreement }) };
    hosts.set(agent, host);
    return host;
  };
  return [await hostOf(0), await hostOf(1), await hostOf(2)];
}

function disposables(): AsyncDisposable[] & AsyncDisposable {
  const all: AsyncDisposable[] = [];
  return Object.assign(all, {
    [Symbol.asyncDispose]: async () => {
      await Promise.all(
        all.map(async (each) => {
          await each[Symbol.asyncDispose]();
        }),
      );
    },
  });
}

async function save(backup: Backup): Promise<SnapshotManifest> {
  const taken = await backup.save({ trigger: 'manual' }, NEVER);
  if ('skipped' in taken) throw new Error('the snapshot was skipped');
  return taken.manifest;
}

async function untilApplied(hosts: readonly Host[]): Promise<void> {
  for (const { etcd } of hosts) await etcd.range({ key: 'any' }, NEVER);
}

/** Writes and compacts, so that the file of each member has the newest value. Returns its revision. */
async function fill(hosts: readonly [Host, ...Host[]]): Promise<number> {
  const [{ etcd }] = hosts;
  for (let key = 0; key < 6; key += 1)
    await etcd.put({ key: `${key}`, value: Buffer.alloc(1 << 20, key) }, NEVER);
  const { revision } = await etcd.put({ key: 'last', value: 'value' }, NEVER);
  await etcd.compact({ revision, physical: true }, NEVER);
  await untilApplied(hosts);
  return revision;
}

/** Changes a byte of the newest value on the third member. The second call changes it back. */
async function flipValue(cluster: EtcdMembers, hosts: readonly Host[]): Promise<void> {
  await cluster.kill();
  await damageValue(databaseOf(cluster.member(2).dataDir));
  for (const member of cluster.members) cluster.start(member);
  await cluster.untilHealthy();
  await expect.poll(() => untilApplied(hosts), PATIENT).toBeUndefined();
}

test.each([
  ['etcd hashes a small database', 1 << 30],
  ['the agent reads a large database', 0],
])('a member with another value is found until it is repaired: %s', async (_, upToBytes) => {
  await using cluster = await startMembers(3);
  await using opened = disposables();
  const hosts = await hostsOf(cluster, opened, upToBytes);
  const [h1, h2, h3] = hosts;
  const revision = await fill(hosts);
  const before = await save(h3.backup);
  expect(hosts.map(({ agreement }) => agreement.state)).toEqual([{}, {}, {}]);

  await flipValue(cluster, hosts);
  const [wrong, right] = [await save(h3.backup), await save(h1.backup)];

  const contradiction = async ({ catalog }: Host, { id }: SnapshotManifest): Promise<string | undefined> =>
    contradictionOf(await catalog.get(id));
  await expect
    .poll(() => contradiction(h3, wrong), PATIENT)
    .toMatch(/^HashKV at revision 8 is \d+ on h1 and h2, and \d+ on h3 \(contradicting members: \w+, \w+\)$/);
  await expect
    .poll(() => h2.agreement.state.disagreement, PATIENT)
    .toMatchObject({ revision, compactRevision: revision, minority: ['h3'] });
  expect([await contradiction(h1, right), await contradiction(h3, before)]).toEqual([undefined, undefined]);

  await flipValue(cluster, hosts);
  const repaired = await save(h3.backup);

  await expect.poll(() => hosts.map(({ agreement }) => agreement.state), PATIENT).toEqual([{}, {}, {}]);
  await expect.poll(() => contradiction(h3, repaired), PATIENT).toBeUndefined();
  expect(await contradiction(h3, wrong)).toBeDefined();
});

test('a disagreement ends, and no snapshot inherits it, when the other member has left', async () => {
  await using cluster = await startMembers(3);
  await using opened = disposables();
  // With an answer of h2, a comparison after the start would outvote h3, and leave no tie.
  const hosts = await hostsOf(cluster, opened, 1 << 30, (agent) =>
    agent === 'h2' ? Promise.reject(new Error('h2 does not answer')) : Promise.resolve(),
  );
  const [h1, h2, h3] = hosts;
  await fill(hosts);
  await flipValue(cluster, hosts);
  const remove = async ({ etcd }: Host): Promise<void> => {
    const { memberId } = await etcd.status(NEVER);
    await expect.poll(() => h1.etcd.removeMember(memberId, NEVER), PATIENT).toBeUndefined();
    await expect.poll(() => etcd.status(NEVER).catch(() => 'ended'), PATIENT).toBe('ended');
  };
  await remove(h2);
  const tied = await save(h1.backup);
  await expect.poll(async () => contradictionOf(await h1.catalog.get(tied.id)), PATIENT).toBeDefined();
  // After a restart, and without peers, the agent has only its manifests.
  const restarted = createBackup({ ...h1.options, judge: new MemberAgreement(h1.options) });
  expect(contradictionOf(await save(restarted))).toBeDefined();

  await remove(h3);

  expect(contradictionOf(await save(restarted))).toBeUndefined();
  expect(contradictionOf(await save(h1.backup))).toBeUndefined();
  await expect.poll(() => h1.agreement.state, PATIENT).toEqual({});
});

test('a snapshot does not leave its host before a late comparison has ended', async () => {
  await using cluster = await startMembers(3);
  await using opened = disposables();
  let answering: Promise<unknown> = Promise.resolve();
  const hosts = await hostsOf(cluster, opened, 1 << 30, () => answering);
  const [, , { catalog, options, agreement }] = hosts;
  await fill(hosts);
  const answer = new AbortController();
  answering = once(answer.signal, 'abort');
  using _answers = {
    [Symbol.dispose]: () => {
      answer.abort();
    },
  };
  await flipValue(cluster, hosts);
  const command = ['/bin/sh', '-c', 'test -n "$LIFEBOAT_SNAPSHOT_DISPUTED"'];
  const backup = createBackup({ ...options, judge: agreement, postSnapshot: { command, timeoutMs: 30_000 } });

  const saving = backup.save({ trigger: 'manual' }, NEVER);
  await expect.poll(() => catalog.list(), PATIENT).toHaveLength(1);
  const { id } = await catalog.get('latest');
  const leaving = catalog.heldBack.waitFor(() => catalog.get(id), NEVER);
  expect(await newestSnapshots({ catalog, lineage: () => 'own' })).toEqual([]);
  answer.abort();

  expect(await saving).toMatchObject({ postSnapshot: { ok: true } });
  expect(contradictionOf(await leaving)).toBeDefined();
});

test('writes, deletes of all keys and compactions during the comparisons cause no disagreement', async () => {
  await using cluster = await startMembers(3);
  await using opened = disposables();
  const hosts = await hostsOf(cluster, opened, 1 << 30);
  const [{ etcd }] = hosts;
  const found: unknown[] = [];
  const ended = new AbortController();
  const changing = (async () => {
    for (let round = 0; !ended.signal.aborted; round += 1) {
      await etcd.put({ key: `key ${round % 5}`, value: `${round}` }, NEVER);
      if (round % 7 !== 6) continue;
      const range = round % 2 === 0 ? { key: 'key', rangeEnd: 'kez' } : { key: `key ${round % 5}` };
      await etcd.compact({ revision: (await etcd.deleteRange(range, NEVER)).revision }, NEVER);
      found.push(...hosts.flatMap(({ agreement }) => agreement.state.disagreement ?? []));
    }
  })();

  for (let round = 0; round < 100; round += 1)
    for (const { agreement, etcd: member } of hosts) {
      agreement.compareSoon();
      await member.range({ key: 'any' }, NEVER);
    }
  const taken = await Promise.all(hosts.map(({ backup }) => save(backup))).finally(() => {
    ended.abort();
  });
  await changing;

  expect([...found, ...taken.flatMap((manifest) => contradictionOf(manifest) ?? [])]).toEqual([]);
});
