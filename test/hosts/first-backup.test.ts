import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { RUNS_ALL, variant } from '../support/all-cases.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { problemsIn } from './doctor-problems.ts';
import { documentedSteps } from './documented-commands.ts';
import { contentsOf, etcdctl, onAll, openHostScene, setUpEtcd, type HostScene } from './host-scene.ts';
import { PATIENT } from './host.ts';
import { DATA_DIR } from './operator-files.ts';
import { Operator } from './set-up-cluster.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const reason = whyNoHosts();
/** The time that a new operator has. */
const LIMIT_MS = 10 * 60_000;
let scene: HostScene;

/** From `apt install` to the first backup, and from bare hosts to a running cluster. */
describe.skipIf(reason !== undefined)(`an operator with the page${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    scene = await openHostScene(process.env['LIFEBOAT_ETCD_BIN']);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    for (const host of scene.hosts) process.stderr.write(`\n==== ${host.name}\n${await host.journal()}\n`);
  });
  afterAll(async () => {
    await scene[Symbol.asyncDispose]();
  });

  // The stories of the runbook also set up agents for Debian's directory.
  test.each(RUNS_ALL ? [DATA_DIR, '/data/etcd'] : ['/data/etcd'])(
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
      await copyFile(file, first.path('/srv/etcd.db'));
      const operator = new Operator();
      await operator.setUpAgents(scene);
      const [steps = []] = await documentedSteps('runbook.md', 'New hosts and one snapshot file');
      for (const { role, command } of steps)
        for (const host of role === 'each' ? scene.hosts : [first]) await operator.type(host, command);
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
