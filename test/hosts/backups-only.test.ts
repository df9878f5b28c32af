import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { etcdDirectory } from '../kubernetes/kubernetes-lab.ts';
import { variant } from '../support/all-cases.ts';
import { advisedCommand, expectGreen, reportOnFailure } from './containers/container-lab.ts';
import {
  contentsOf,
  etcdctl,
  expectClusterComplete,
  onAll,
  openHostScene,
  planOn,
  setUpEtcd,
  statusOf,
  type HostScene,
} from './host-scene.ts';
import { PATIENT } from './host.ts';
import { DATA_DIR } from './operator-files.ts';
import { joinCommandFor, offerPackage, Operator } from './set-up-cluster.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const reason = whyNoHosts();
const operator = new Operator();
let scene: HostScene;

describe.skipIf(reason !== undefined)(`agents that only make backups${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    scene = await openHostScene(await etcdDirectory('3.6'));
    await offerPackage(scene.lab);
    await onAll(scene, async (host) => {
      await setUpEtcd(scene, host);
      await host.shell('systemctl enable --now etcd; dpkg --install /srv/packages/*.deb');
    });
  });
  afterAll(() => scene[Symbol.asyncDispose]());

  test('join each with its own token, which no process list and no journal shows', async () => {
    reportOnFailure(scene.hosts, operator);
    const [first, second, third] = scene.hosts;
    const output = await operator.setUpFirst(first, '--backups-only');
    const command = joinCommandFor(second, output);
    const refused = await operator.try(third, command);
    expect(refused).toMatchObject({
      exitCode: 3,
      stdout: expect.stringContaining(`comes from ${third.address}`) as unknown,
    });

    const watching = second.shell('until [ -e /run/joined ]; do ps axeww; sleep 0.1; done | sort -u');
    const typed = await operator.type(second, command);
    await second.write('/run/joined', '');
    expect(await watching).toContain('lifeboat.mjs join');
    const journals = await onAll(scene, (host) => host.run('journalctl', '--all', '--output=export'));
    expect([typed, await watching, ...journals].join()).not.toContain(command.slice(-66, -40));

    const advised = /`(lifeboat invite \S+ --from \S+)`/.exec(refused.stdout)?.[1] ?? '';
    const again = joinCommandFor(third, await operator.type(first, advised));
    await third.write('/root/token', `\uFEFF${again.slice(-66)}\r\n`);
    await operator.type(third, `${again.slice(0, -66)} --token-file /root/token`);
  });

  test('say that a restore is by hand, cannot write to the data, and never block etcd', async () => {
    await expectGreen(scene.hosts[0]);
    for (const words of [['doctor'], ['status'], ['status', '--all']])
      expect((await scene.hosts[1].lifeboat(...words)).stdout).toContain('by hand');
    for (const host of scene.hosts) {
      const pid = await host.unit('lifeboat', 'MainPID');
      expect((await host.try('touch', `/proc/${pid}/root${DATA_DIR}/new`)).stderr).toContain('Read-only');
      expect(await host.shell('find /var/{lib,cache}/etcd-lifeboat -name hold -o -name guard-start')).toBe(
        '',
      );
    }
  });

  test('print commands that restore a point, after which the log has the new history', async () => {
    reportOnFailure(scene.hosts, operator);
    const [first, ...others] = scene.hosts;
    await etcdctl(first, 'put', 'key', 'wanted');
    const [wanted, { revision = 0 }] = [await contentsOf(first), (await statusOf(first)).etcd];
    await etcdctl(first, 'put', 'key', 'bad');
    await operator.type(first, 'lifeboat changes');
    const advice = async () => (await first.lifeboat('status', '--all')).stdout;
    await scene.hosts[2].shell('systemctl stop etcd');
    await expect.poll(advice, PATIENT).toContain('By hand: start it');
    await scene.hosts[2].shell(`rm -rf ${DATA_DIR}`);
    await expect.poll(advice, PATIENT).toContain('etcdctl member add');
    expect(await advice()).not.toContain('→ lifeboat member');
    for (const command of ['status', 'doctor'])
      expect((await scene.hosts[2].lifeboat(command)).stdout).not.toContain('lifeboat member');
    for (const host of others) await host.shell(`systemctl stop etcd; rm -rf ${DATA_DIR}`);
    await advisedCommand(first, 'restore plan');

    const refusal = await first.lifeboat('restore', 'run', '--revision', String(revision));
    operator.transcript.push(refusal.stdout);
    expect(refusal).toMatchObject({
      exitCode: 3,
      stderr: expect.stringContaining('RESTORE_BY_HAND') as unknown,
    });
    for (const step of refusal.stdout.split(/^\d+\. /m).slice(1)) await follow(step);
    expect(operator.transcript.at(-1)).toContain('Accepted history');
    for (const host of scene.hosts) expect(await contentsOf(host)).toEqual(wanted);
    expect((await statusOf(first)).etcd.revision).toBeGreaterThan(1e9);

    await expectGreen(first);
    await etcdctl(first, 'put', 'later', 'yes');
    const [later, { etcd }] = [await contentsOf(first), await statusOf(first)];
    await etcdctl(first, 'del', 'later');
    const { decided } = await planOn(first, '--revision', String(etcd.revision), '--discard-current');
    expect(decided.snapshot).toMatchObject({
      clusterId: etcd.clusterId,
      revision: etcd.revision,
      keyCount: later.length,
    });
    await operator.type(first, `lifeboat snapshot restore-keys ${decided.snapshot.id} --prefix later --yes`);
    expect(await etcdctl(first, 'get', 'later', '--print-value-only')).toBe('yes');
  });

  variant('keep their backups when they get control of etcd', async () => {
    reportOnFailure(scene.hosts, operator);
    const [first] = scene.hosts;
    const [wanted, { revision = 0 }] = [await contentsOf(first), (await statusOf(first)).etcd];
    await etcdctl(first, 'put', 'key', 'bad');
    await onAll(scene, (host) =>
      host.shell("sed -i 's/kind: none/kind: systemd/' /etc/etcd-lifeboat/config.yaml; lifeboat init --yes"),
    );
    await expectClusterComplete(scene);
    await operator.type(first, `lifeboat restore run --revision ${revision} --discard-current`);
    expect(await contentsOf(first)).toEqual(wanted);
  });
});

async function follow(step: string): Promise<void> {
  const [title = '', ...commands] = step.trim().split('\n');
  const host = scene.hosts.find(({ fqdn }) => title.includes(fqdn)) ?? scene.hosts[0];
  const [, verb, file = ''] = /^Then (\w+) (\S+)/.exec(title) ?? [];
  for (const command of commands) await operator.type(host, command);
  if (verb === 'copy') {
    const bytes = await readFile(host.path(file));
    await onAll(scene, (other) => other.write(file, bytes));
  } else if (verb !== undefined) await onAll(scene, (each) => each.run('systemctl', verb, 'etcd'));
}
