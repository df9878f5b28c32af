import { execa } from 'execa';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { connectEtcd } from '../../../src/etcd/client/client.ts';
import type { Operation } from '../../../src/etcd/client/grpc-calls/transaction.ts';
import { peakRssMib } from '../../../tools/bench/process-memory.ts';
import { SeededRandom } from '../../simulation/seeded-random.ts';
import { RUNS_ALL, variant } from '../../support/all-cases.ts';
import { LIFEBOAT } from '../../support/lab-cluster.ts';
import { QUICK_NODE } from '../../support/quick-node/quick-node.ts';
import { openHealthyScene, plan, putKeys, save } from '../restore-scene.ts';

const { signal } = new AbortController();

async function openKeys() {
  const scene = await openHealthyScene({ hosts: 1, overrides: () => ({ snapshots: { log: {} } }) });
  const host = scene.lab.host(0);
  const etcd = connectEtcd({ endpoint: host.clientUrl, requestTimeoutMs: 60_000 });
  await putKeys(host, 1, '/first/');
  await save(scene, host);
  const start = (line: string) =>
    execa(
      'bash',
      ['-c', `lifeboat() { exec "$0" "$PROGRAM" --config "$CONFIG" "$@"; }; ${line}`, QUICK_NODE],
      { reject: false, env: { PROGRAM: LIFEBOAT, CONFIG: host.configFile } },
    );
  const stateOf = async (revision = 0) => {
    const { keyValues } = await etcd.range({ key: '/', rangeEnd: '0', revision }, signal);
    return new Map(
      keyValues.map(({ key, value, lease, modRevision }) => [
        key.toString(),
        { value: value.toString(), lease, modRevision },
      ]),
    );
  };
  const close = async () => {
    etcd.close();
    await scene[Symbol.asyncDispose]();
  };
  return { scene, host, etcd, start, stateOf, [Symbol.asyncDispose]: close };
}

type Keys = Awaited<ReturnType<typeof openKeys>>;
type State = Awaited<ReturnType<Keys['stateOf']>>;

/** Writes inside and beside the prefix `/p/`. Returns the revision of each write. */
async function writeAtRandom({ etcd }: Keys, random: SeededRandom, keyCount: number): Promise<number[]> {
  const { id: lease } = await etcd.grantLease(3600, signal);
  const revisions: number[] = [];
  while (revisions.length < keyCount / 30) {
    const keys = new Set(
      Array.from(
        { length: 100 },
        () => `${random.chance(0.9) ? '/p/' : random.pick(['/p', '/p0', '/o/'])}${random.below(keyCount)}`,
      ),
    );
    const success = [...keys].map((key): Operation =>
      random.chance(0.2)
        ? { kind: 'deleteRange', key }
        : { kind: 'put', key, value: 'v'.repeat(random.below(40)), ...(random.chance(0.05) && { lease }) },
    );
    revisions.push((await etcd.txn({ compare: [], success }, signal)).revision);
  }
  return revisions;
}

/** Returns the keys that `--exact` must have set and has not, or must have left and has not. */
function wrongKeys(wanted: State, before: State, after: State): string[] {
  return [...new Set([...wanted.keys(), ...before.keys(), ...after.keys()])].filter((key) => {
    const [was, is, shall] = [before, after, wanted].map((state) => state.get(key) ?? ABSENT) as [
      Found,
      Found,
      Found,
    ];
    const isLeft =
      !key.startsWith('/p/') || (was.lease ?? shall.lease) !== undefined || was.value === shall.value;
    return isLeft ? is.modRevision !== was.modRevision : is.value !== shall.value;
  });
}

type Found = Partial<NonNullable<ReturnType<State['get']>>>;
const ABSENT: Found = {};

/** Kills the command after its first write. Returns the commands that it has printed. */
async function killInTheMiddle({ etcd, start }: Keys, revision: number) {
  const first = (await etcd.status(signal)).revision;
  const running = start(`lifeboat snapshot restore-keys --prefix /p/ --revision ${revision} --exact --yes`);
  await Promise.race([once(running.stdout, 'data'), running]);
  while (running.exitCode === null && (await etcd.status(signal)).revision === first);
  running.kill('SIGKILL');
  const { stdout, stderr } = await running;
  const [undo = '', goOn = ''] = stdout.match(/^ {2}lifeboat .*/gm) ?? [];
  expect(goOn || stderr).toMatch(new RegExp(`--revision ${revision} --exact --continue`));
  return { undo, goOn };
}

async function pinsOf({ scene, host }: Pick<Keys, 'scene' | 'host'>) {
  const { snapshots } = await scene.lab.ask(host, 'snapshot.list', {});
  return snapshots.flatMap(({ pin }) => pin?.reason ?? []);
}

test('the snapshot for the way back does not make the source expire', async () => {
  await using scene = await openHealthyScene({
    hosts: 1,
    overrides: () => ({ snapshots: { keep: { last: 1 } } }),
  });
  const host = scene.lab.host(0);
  await putKeys(host, 1, '/p/old/');
  const { id } = await save(scene, host);
  await putKeys(host, 2, '/p/new/');

  const ended = await scene.lab.cli(
    host,
    ...['--config', host.configFile],
    'snapshot',
    'restore-keys',
    id,
    '--prefix',
    '/p/',
    '--exact',
    '--yes',
  );

  expect(ended).toMatchObject({ exitCode: 0 });
  expect((await scene.lab.ask(host, 'snapshot.list', {})).snapshots.map((each) => each.id)).toContain(id);
  expect(await pinsOf({ scene, host })).toEqual(['the state before restore-keys --exact']);
});

const SIZES = RUNS_ALL ? [2000, 300, 600, 2000, 2000, 140_000] : [2000];

test.for(SIZES.map((keyCount, index) => ({ seed: index + 1, keyCount })))(
  '--exact gives an earlier revision despite a kill and another writer, and can be undone: seed $seed, $keyCount names',
  async ({ seed, keyCount }) => {
    await using keys = await openKeys();
    const { etcd, start, stateOf } = keys;
    const random = SeededRandom.of(seed, 0);
    const revisions = await writeAtRandom(keys, random, keyCount);
    const revision = random.pick(revisions.slice(0, revisions.length / 2));
    const [wanted, before] = [await stateOf(revision), await stateOf()];
    await etcd.compact({ revision: Math.max(...revisions) }, signal);

    const { undo, goOn } = await killInTheMiddle(keys, revision);
    const running = start(`${goOn} --yes`);
    let peakMib = 0;
    while (running.exitCode === null) {
      const key = `/p/${random.below(keyCount / 10) * 10}`;
      await etcd.put({ key, value: 'theirs' }, signal);
      wanted.set(key, { value: 'theirs', lease: undefined, modRevision: 0 });
      peakMib = await peakRssMib(running.pid ?? 0).catch(() => peakMib);
    }
    expect((await running).stdout).toMatch(/^restored/m);
    const after = await stateOf();
    const isTheirs = (key: string) => wanted.get(key)?.value === 'theirs';
    expect([...wanted.keys()].filter((key) => isTheirs(key) && after.get(key)?.value !== 'theirs')).toEqual(
      [],
    );
    expect(wrongKeys(wanted, before, after).filter((key) => !isTheirs(key))).toEqual([]);
    expect(peakMib).toBeLessThan(180);
    expect(await pinsOf(keys)).toEqual(['the state before restore-keys --exact']);

    expect(await start(`${undo} --yes`)).toMatchObject({ exitCode: 0 });
    expect(wrongKeys(before, after, await stateOf())).toEqual([]);
  },
);

variant(
  'all commands read a point from one replay, and leases and Kubernetes are treated apart',
  async () => {
    await using keys = await openKeys();
    const { scene, host, etcd, start } = keys;
    const { id: lease } = await etcd.grantLease(600, signal);
    await etcd.put({ key: '/p/leader', value: 'a', lease }, signal);
    const { revision } = await etcd.put({ key: '/p/rule', value: 'good' }, signal);
    await etcd.revokeLease(lease, signal);
    for (const key of ['/p/rule', '/p/new', '/registry/pods/shop/web'])
      await etcd.put({ key, value: 'bad' }, signal);
    await etcd.compact({ revision: revision + 4 }, signal);
    const at = (words: string) => start(`lifeboat snapshot ${words} --revision ${revision}`);

    const first = await at('get /p/rule');
    expect([first.stdout, first.stderr.includes('copying')]).toEqual(['good', true]);
    const second = await at('keys --prefix /p/');
    expect([second.stdout, second.stderr.includes('copying')]).toEqual(['/p/leader\n/p/rule', false]);
    expect((await at('inspect')).stdout).toMatch(new RegExp(`revision +${revision},`));
    expect((await at(`export ${join(host.directory, 'point.db')}`)).stdout).toContain(`-r${revision}-`);
    const diff = await at('diff --prefix /p/');
    expect(diff.stdout).toMatch(/1 added, 1 removed, 1 changed.*running cluster/);
    const [undo = ''] = /snapshot restore-keys .* --exact$/m.exec(diff.stderr) ?? [];
    expect((await start(`lifeboat ${undo} --dry-run`)).stdout).toMatch(/overwrite +1 .*\n +delete +1 /);
    expect((await at(`diff --revision ${revision - 1}`)).stdout).toContain('1 added, 0 removed, 0 changed');

    expect((await start('lifeboat changes')).stdout).toMatch(/lease +ended, with \/p\/leader/);
    const { measured } = await plan(scene, host, '--discard-current', '--revision', `${revision}`);
    expect(measured.warnings.join()).toContain('1 key whose lease has ended: /p/leader');

    expect((await at('restore-keys --prefix /typo/ --exact --dry-run')).stderr).toContain('KEY_UNKNOWN');
    expect((await at('restore-keys --prefix / --exact --yes')).stderr).toContain('finalizers');
    expect((await at('restore-keys --prefix /p/ --overwrite --yes')).stdout).toContain('Not deleted: 1 key');
    expect((await at('restore-keys --prefix /p/leader --exact --yes')).stdout).toMatch(
      /Not touched: 1 key with a lease\.$/,
    );
    await scene.lab.stopAgent(host, 'SIGKILL');
    const alone = await at(`restore-keys ${join(host.directory, 'point.db')} --prefix /p/ --exact --yes`);
    expect(alone.stderr).toContain('cannot keep the present state');
    expect((await keys.stateOf()).has('/p/new')).toBe(true);
  },
);
