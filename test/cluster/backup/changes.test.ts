import { execa } from 'execa';
import { expect, test } from 'vitest';
import { connectEtcd, type EtcdClient } from '../../../src/etcd/client/client.ts';
import { variant } from '../../support/all-cases.ts';
import { applyChanges, DELETION, OBJECTS } from '../../support/kubernetes/recorded-objects.ts';
import { LIFEBOAT } from '../../support/lab-cluster.ts';
import { QUICK_NODE } from '../../support/quick-node/quick-node.ts';
import { openHealthyScene, plan, putKeys, run, save, type Scene } from '../restore-scene.ts';

const { signal } = new AbortController();

interface Line {
  readonly kind: string;
  readonly time?: string;
  readonly revision?: number;
  readonly problems?: readonly string[];
  readonly next?: readonly string[];
}

async function changes({ lab }: Scene, ...args: string[]): Promise<Line[]> {
  const { stdout, stderr, exitCode } = await lab.cli(lab.host(0), '-o', 'json', 'changes', ...args);
  expect({ exitCode, stdout, stderr }).toMatchObject({ exitCode: 0 });
  expect(stdout).not.toContain('value of');
  return stdout.split('\n').map((line) => JSON.parse(line) as Line);
}

/** Runs the commands that the list ends with. */
async function followAdvice({ lab }: Scene, lines: readonly Line[]): Promise<void> {
  const host = lab.host(0);
  for (const command of lines.at(-1)?.next ?? []) {
    const words = [...command.split(' ').slice(3), ...(command.includes('restore-keys') ? ['--yes'] : [])];
    const { exitCode, stderr } = await lab.cli(host, '--config', host.configFile, ...words);
    expect({ exitCode, stderr }).toMatchObject({ exitCode: 0 });
  }
}

function clientOf({ lab }: Scene): EtcdClient & Disposable {
  const client = connectEtcd({ endpoint: lab.host(0).clientUrl, requestTimeoutMs: 30_000 });
  return Object.assign(client, { [Symbol.dispose]: client.close.bind(client) });
}

async function compact(etcd: EtcdClient): Promise<number> {
  const { revision } = await etcd.put({ key: '/other', value: '' }, signal);
  await etcd.compact({ revision, physical: true }, signal);
  return revision;
}

const APP = { key: '/app/', rangeEnd: '/app0' };

test('with the log, compacted writes are listed with their times, the last line brings a deletion back, and a restore hides none', async () => {
  await using scene = await openHealthyScene({ hosts: 1, overrides: () => ({ snapshots: { log: {} } }) });
  using etcd = clientOf(scene);
  const host = scene.lab.host(0);
  await putKeys(host, 1);
  await save(scene, host);
  // The first look at the log gives no time.
  await changes(scene);
  await putKeys(host, 200, '/app/');
  const { revision } = await etcd.deleteRange(APP, signal);
  const deletedMs = Date.now();
  await compact(etcd);
  await etcd.put({ key: '/app/new', value: 'value of new' }, signal);

  const lines = await changes(scene, '--prefix', '/app');
  expect(lines).toMatchObject([
    { kind: 'put', revision: revision - 2, putCount: 100 },
    { kind: 'put', revision: revision - 1, putCount: 100 },
    { kind: 'delete', revision, deleteCount: 200, firstKeys: [{ key: '/app/000000' }, {}, {}] },
    { kind: 'put', revision: revision + 2, firstKeys: [{ key: '/app/new' }] },
    { kind: 'summary', writes: 4, withoutTime: 0, gaps: 0, problems: [] },
  ]);
  const time = lines[2]?.time ?? '';
  expect(await changes(scene, '--since', time, '--until', time)).toContainEqual(lines[2]);
  expect(Date.parse(time) - 1000).toBeLessThan(deletedMs);
  await followAdvice(scene, lines);
  expect((await etcd.range({ ...APP, countOnly: true }, signal)).count).toBe(201);

  await run(scene, host, await plan(scene, host, '--revision', `${revision}`, '--discard-current'));
  const [summary, ...more] = await changes(scene, '--prefix', '/app');
  expect([summary, ...more]).toMatchObject([{ kind: 'summary', writes: 0, gaps: 0 }]);
  const [, until = ''] = /`--until (\S+)`/.exec(summary?.problems?.join() ?? '') ?? [];
  const earlier = await changes(scene, '--prefix', '/app', '--until', until);
  expect(earlier.slice(0, 4)).toEqual(lines.slice(0, 4));
  await followAdvice(scene, earlier);
  using restored = clientOf(scene);
  expect((await restored.range({ ...APP, countOnly: true }, signal)).count).toBe(200);
});

variant('the log alone, and a replay among its puts, give the same list as the database did', async () => {
  await using scene = await openHealthyScene({ hosts: 1, overrides: () => ({ snapshots: { log: {} } }) });
  using etcd = clientOf(scene);
  const host = scene.lab.host(0);
  await putKeys(host, 1);
  await save(scene, host);
  const put = (key: string) => ({ kind: 'put', key, value: 'v' }) as const;
  const compare = [{ key: '/none', target: 'version', is: 'greater', to: 0 } as const];
  const steps = [
    { compare, success: [], failure: [put('/app/a'), put('/app/b')] },
    { compare, success: [put('/app/never')] },
    { compare, success: [put('/app/never')], failure: [put('/app/c')] },
    { compare: [], success: [put('/app/d')] },
  ];
  let fromDatabase: Line[] = [];
  for (const step of steps) {
    await etcd.txn(step, signal);
    await etcd.put(put('/app/plain'), signal);
    fromDatabase = await changes(scene, '--prefix', '/app');
  }
  await compact(etcd);

  expect(fromDatabase).toHaveLength(8);
  expect((await changes(scene, '--prefix', '/app')).slice(0, -1)).toEqual(fromDatabase.slice(0, -1));
});

test('without the log, snapshots and the member have the writes, and compacted ones are a gap', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  using etcd = clientOf(scene);
  const host = scene.lab.host(0);
  await putKeys(host, 1, '/app/');
  const { revision } = await save(scene, host);
  await putKeys(host, 1, '/app/');
  const compacted = await compact(etcd);
  await applyChanges(etcd, OBJECTS);
  const before = (await etcd.status(signal)).revision;
  await applyChanges(etcd, DELETION);

  const { stdout, stderr } = await scene.lab.cli(host, 'changes', '--prefix', '/app');
  expect(stdout).toMatch(new RegExp(`^time unknown +${revision}  put +/app/000000$`, 'm'));
  expect(stdout).toContain(`gap: the writes of revisions ${revision + 1} to ${compacted} are unknown`);
  expect(stderr).toContain('add `log: {}`');
  const lines = await changes(scene, '--namespace', 'shop', '--limit', '1');
  expect(lines.slice(1)).toMatchObject([
    { kind: 'delete', firstKeys: [{ key: '/registry/namespaces/shop' }] },
    {
      next: [expect.stringContaining('snapshot save'), expect.stringContaining(`shop --revision ${before} `)],
    },
  ]);
});

variant('all writes of a busy member are listed once, and a closed pipe ends the list', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  using etcd = clientOf(scene);
  const host = scene.lab.host(0);
  // More than one batch of the thread.
  await putKeys(host, 3000, `/app/${'x'.repeat(2000)}`);
  await etcd.deleteRange(APP, signal);
  const stop = new AbortController();
  const writing = (async () => {
    while (!stop.signal.aborted) await applyChanges(etcd, [['/busy', Buffer.of()], ['/busy']]);
  })();
  const lines = await changes(scene).finally(() => {
    stop.abort();
  });
  await writing;

  const writes = lines.slice(0, -1);
  expect(writes.map(({ revision }) => revision)).toEqual(writes.map((_, index) => index + 2));
  expect(writes[30]).toMatchObject({ kind: 'delete', deleteCount: 3000 });
  expect(lines.at(-1)).toMatchObject({ gaps: 0, problems: [] });
  const list = execa(QUICK_NODE, [LIFEBOAT, '--socket', host.socket, '-o', 'json', 'changes'], {
    reject: false,
  });
  list.stdout.destroy();
  expect(await list).toMatchObject({ exitCode: 141, stderr: '' });
});
