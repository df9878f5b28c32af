import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { variant, withVariants } from '../support/all-cases.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { problemsIn } from './doctor-problems.ts';
import { contentsOf, etcdctl, onAll, openHostScene, setUpEtcd, type HostScene } from './host-scene.ts';
import { PATIENT, type Host } from './host.ts';
import { DATA_DIR } from './operator-files.ts';
import { offerPackage, Operator } from './set-up-cluster.ts';
import { Story } from './stories/story.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const reason = whyNoHosts();
/** The time that a new operator has. */
const LIMIT_MS = 10 * 60_000;
let scene: HostScene;
const transcript: string[] = [];

/** From `apt install` to the first backup, and from bare hosts to a running cluster. */
describe.skipIf(reason !== undefined)(`an operator with the page${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    scene = await openHostScene(process.env['LIFEBOAT_ETCD_BIN']);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    for (const host of scene.hosts) process.stderr.write(`\n==== ${host.name}\n${await host.journal()}\n`);
    process.stderr.write(transcript.join('\n'));
  });
  afterAll(async () => {
    await scene[Symbol.asyncDispose]();
  });

  // The stories of the runbook also set up agents.
  test.each(withVariants<string>([], [DATA_DIR, '/data/etcd']))(
    'has a verified snapshot of each member after three commands per host, with data in %s',
    async (dataDir) => {
      await newHosts();
      await startEtcd(dataDir);
      const operator = new Operator();
      await operator.setUpAgents(scene);
      const report = await operator.checkAll(scene);
      expect(report.match(/checked by its agent/g)).toHaveLength(3);
      expect(problemsIn(report)).toEqual([]);
      expect(Math.max(...operator.typed.values())).toBeLessThanOrEqual(3);
      await onAll(scene, async (host) => {
        const { agent, snapshots } = await host.ask('status', {});
        expect(snapshots.newestVerified?.agent).toBe(agent);
      });
    },
    LIMIT_MS,
  );

  test(
    'installs the agents after quorum is lost, and restores with seven commands',
    async () => {
      await newHosts();
      await startEtcd(DATA_DIR);
      const [survivor, ...others] = scene.hosts;
      for (let number = 0; number < 5; number += 1) await etcdctl(survivor, 'put', `key${number}`, 'value');
      const before = await contentsOf(survivor);
      for (const host of others) await host.powerCut();
      for (const host of others) await host.wipe(`${DATA_DIR}/member`);
      await Promise.all(others.map((host) => host.boot()));
      await offerPackage(scene.lab);
      const story = new Story({ transcript }, 'lifeboat is not installed yet', {
        hosts: { each: scene.hosts, survivor: [survivor], others },
      });
      await story.type();
      await expect.poll(() => onAll(scene, contentsOf), PATIENT).toEqual([before, before, before]);
      expect(story.typedOn(...scene.hosts)).toBeLessThanOrEqual(7);
    },
    LIMIT_MS,
  );

  const SKIP = "--skip-hash-check --reason 'a copy'";
  const save = (path: string) => (host: Host) => etcdctl(host, 'snapshot', 'save', path);
  /** A snapshot makes etcd commit its database, so that the copy of the file has all keys. */
  const copy = (from: string, to: string) => async (host: Host) => {
    await save('/root/unused.db')(host);
    await host.run('cp', '-r', `${DATA_DIR}/${from}`, to);
  };
  // These tests go on with the agents of the test above.
  test.for(
    withVariants<[string, (host: Host) => Promise<unknown>, string]>(
      [
        [
          'a copied data directory in /tmp',
          copy('', '/tmp/copy'),
          `lifeboat restore run --file /tmp/copy ${SKIP}`,
        ],
      ],
      [
        ['a file in the home directory', save('/root/etcd.db'), 'lifeboat restore run --file /root/etcd.db'],
        [
          'a copied db in /tmp',
          copy('member/snap/db', '/tmp/db'),
          `lifeboat restore run --file /tmp/db ${SKIP}`,
        ],
        ['gzip on standard input', save('/root/in.db'), 'gzip < /root/in.db | lifeboat restore run --file -'],
      ],
    ),
  )('restores %s, which the agent cannot open', { timeout: LIMIT_MS }, async ([name, make, command]) => {
    const [first] = scene.hosts;
    await etcdctl(first, 'put', name, 'kept');
    const before = await contentsOf(first);
    await make(first);
    await etcdctl(first, 'put', 'later', 'discarded');
    const path = /\/(root|tmp)\/[\w.]+/.exec(command)?.[0] ?? '';
    await expect(first.ask('snapshot.import', { path })).rejects.toMatchObject({ code: 'FILE_UNREADABLE' });
    await new Operator(transcript).type(first, `${command} --discard-current`);
    await expect.poll(() => onAll(scene, contentsOf), PATIENT).toEqual([before, before, before]);
  });

  variant(
    'brings a cluster back on bare hosts from one snapshot file',
    async () => {
      await newHosts();
      await startEtcd(DATA_DIR);
      const [first] = scene.hosts;
      for (let number = 0; number < 50; number += 1) await etcdctl(first, 'put', `key${number}`, 'value');
      const before = await contentsOf(first);
      await etcdctl(first, 'snapshot', 'save', '/root/etcd.db');
      await using saved = await temporaryDirectory();
      const file = join(saved.path, 'etcd.db');
      await copyFile(first.path('/root/etcd.db'), file);

      await newHosts();
      await onAll(scene, async (host) => {
        await setUpEtcd(scene, host);
        await host.run('systemctl', 'enable', 'etcd');
      });
      await copyFile(file, first.path('/root/etcd.db'));
      const operator = new Operator();
      await operator.setUpAgents(scene);
      const known = { SNAPSHOT_FILE: '/root/etcd.db' };
      await new Story({ transcript }, 'Restore a file', { hosts: { any: [first] }, known }).typeBlock(0);
      await onAll(scene, (host) => operator.type(host, 'lifeboat snapshot save'));
      await expect.poll(() => onAll(scene, contentsOf), PATIENT).toEqual([before, before, before]);
      expect(problemsIn(await operator.checkAll(scene))).toEqual([]);
    },
    LIMIT_MS,
  );
});

/** Replaces all machines by new ones, with etcd-server as Debian installs it. */
async function newHosts(): Promise<void> {
  await onAll(scene, async (host) => {
    await host.powerCut();
    await host.install();
    await host.boot();
  });
}

/** The cluster that the operator has before etcd-lifeboat comes. */
async function startEtcd(dataDir: string): Promise<void> {
  await onAll(scene, async (host) => {
    await setUpEtcd(scene, host, dataDir);
    await host.run('install', '-d', '-o', 'etcd', '-g', 'etcd', '-m', '700', dataDir);
  });
  await onAll(scene, (host) => host.run('systemctl', 'enable', '--now', 'etcd'));
}
