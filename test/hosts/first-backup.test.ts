import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { problemsIn } from './doctor-problems.ts';
import { documentedCommands } from './documented-commands.ts';
import { contentsOf, etcdctl, onAll, openHostScene, setUpEtcd, type HostScene } from './host-scene.ts';
import { PATIENT, type Host } from './host.ts';
import { DATA_DIR } from './operator-files.ts';
import { Operator } from './set-up-cluster.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const reason = whyNoHosts();
/** The time that a new operator has. */
const LIMIT_MS = 10 * 60_000;
const SHARE = '/mnt/etcd-backups';
/** As in docs/offsite.md, with a file system in memory in place of NFS. */
const MOUNT_SHARE = `
  mkdir -p ${SHARE} /etc/systemd/system/lifeboat.service.d
  mount -t tmpfs share ${SHARE}
  printf '[Service]\\nReadWritePaths=-${SHARE}\\n' > /etc/systemd/system/lifeboat.service.d/override.conf
  systemctl daemon-reload`;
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

  test.each([DATA_DIR, '/data/etcd'])(
    'has a verified snapshot of each member after three commands per host, with data in %s',
    async (dataDir) => {
      await newHosts();
      await startEtcd(dataDir);
      const operator = new Operator();
      await operator.setUpAgents(scene);
      const report = await operator.checkAll(scene);
      expect(report.match(/^\d+ ok, /gm)).toHaveLength(3);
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
      const page = await documentedCommands('runbook.md', 'New hosts and one snapshot file');
      const [onFirst = [], [onEach = ''] = []] = page;
      for (const command of onFirst) await operator.type(first, command);
      await expect.poll(() => onAll(scene, contentsOf), PATIENT).toEqual([before, before, before]);
      await onAll(scene, (host) => operator.type(host, onEach));
      expect(problemsIn(await operator.checkAll(scene))).toEqual([]);
    },
    LIMIT_MS,
  );

  test(
    'brings a cluster back on bare hosts from a copy, with the recovery file of another host than its signer',
    async () => {
      const [first, , third] = scene.hosts;
      const operator = new Operator();
      const identity = await generateX25519Identity();
      await newHosts();
      await startEtcd(DATA_DIR);
      await etcdctl(first, 'put', 'key', 'value');
      const before = await contentsOf(first);
      await operator.setUpAgents(scene);
      for (const host of [first, third]) await setUpOffsite(host, await identityToRecipient(identity));
      await first.json('snapshot', 'push');
      const copies = await first.shell(`tar -cz -C ${SHARE} . | base64`);
      expect((await third.lifeboat('doctor')).stdout).toContain('recovery-');
      await operator.type(third, 'lifeboat init');
      expect((await third.lifeboat('doctor')).stdout).not.toContain('recovery-');
      const recovery = await third.shell('cat /etc/etcd-lifeboat/recovery-*.yaml');

      await newHosts();
      await onAll(scene, (host) => setUpEtcd(scene, host));
      await operator.setUpAgents(scene);
      await third.write('/root/copies', copies);
      await third.shell(`${MOUNT_SHARE}; base64 -d /root/copies | tar -xz -C ${SHARE}`);
      await third.write('/root/recovery-HOST.yaml', recovery);
      await third.write('/root/backup.key', identity);
      const page = await documentedCommands('runbook.md', 'New hosts and a copy in `snapshots.offsite`');
      let output = '';
      for (const command of page.flat()) {
        const hash = /--confirm (\w+)/.exec(output)?.[1] ?? '';
        output = await operator.type(third, `cd /root && ${command.replace('HASH', hash)}`);
      }
      await expect.poll(() => onAll(scene, contentsOf), PATIENT).toEqual([before, before, before]);
    },
    LIMIT_MS,
  );
});

async function setUpOffsite(host: Host, recipient: string): Promise<void> {
  const path = host.path('/etc/etcd-lifeboat/config.yaml');
  const config = parseDocument(await readFile(path, 'utf8'));
  config.setIn(['snapshots', 'offsite'], { directory: { path: `${SHARE}/prod` }, encryptTo: [recipient] });
  await writeFile(path, config.toString());
  await host.shell(`${MOUNT_SHARE}; systemctl restart lifeboat`);
}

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
