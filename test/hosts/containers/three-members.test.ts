import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { nodesOf } from '../../kubernetes/kubernetes-lab.ts';
import { variant } from '../../support/all-cases.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { until } from '../../support/until.ts';
import { makeDocumentedCertificates } from '../documented-certificates.ts';
import type { HostLab } from '../host-lab.ts';
import {
  contentsOf,
  etcdctl,
  expectClusterComplete,
  onAll,
  planOn,
  runUnwatched,
  statusOf,
  untilUnit,
  viewAt,
  writePki,
} from '../host-scene.ts';
import { PATIENT, type Host } from '../host.ts';
import { DATA_DIR, ETCD_PKI, etcdDefaults } from '../operator-files.ts';
import { Operator } from '../set-up-cluster.ts';
import type { ThreeHosts } from '../stories/cluster.ts';
import { inBrackets } from '../why-no-hosts.ts';
import {
  advisedCommand,
  expectGreen,
  IMAGE,
  openContainerLab,
  reportOnFailure,
  USER,
  whyNoContainers,
  type Engine,
} from './container-lab.ts';

const ENGINES: readonly Engine[] = ['podman', 'docker', 'podman'];
const IN_SWAP = 'after committing/set-aside-member/done';
const CRASH_POINTS = [
  'before preparing/stage/done',
  'after stopping/hold/done',
  'before stopping/stop/done',
  'before confirming/see-stopped/done',
  'before committing/install-member/done',
  'before committing/start/done',
  'after operation/verifying',
  'before finishing/release-hold/done',
];

const reason = whyNoContainers();
const operator = new Operator();
let lab: HostLab;
let hosts: ThreeHosts;

describe.skipIf(reason !== undefined)(`three members in containers${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    lab = await openContainerLab(ENGINES);
    hosts = nodesOf(lab);
    await using pki = await temporaryDirectory();
    await makeDocumentedCertificates(pki.path);
    await onAll({ hosts }, (host) => startMember(host, pki.path));
    await until('quorum', async () => (await etcdctl(hosts[0], 'put', 'first', 'key')) === 'OK');
    const output = await operator.setUpFirst(hosts[0]);
    for (const host of hosts.slice(1)) await operator.join(host, output);
  });
  afterAll(() => lab[Symbol.asyncDispose]());

  test('are restored after two have lost their data', async () => {
    reportOnFailure(hosts, operator);
    await expectGreen(hosts[0]);
    await etcdctl(hosts[0], 'put', 'last', 'write');
    const before = await contentsOf(hosts[0]);
    await Promise.all(hosts.slice(1).map(loseData));
    await operator.type(hosts[0], await advisedCommand(hosts[0], 'restore run'));
    await expectEverywhere(before);
  });

  test('end all-new after a power cut in the swap, although the engine starts etcd at boot, and undo that', async () => {
    reportOnFailure(hosts, operator);
    const [, victim] = hosts;
    const { plan, contents } = await interrupt(victim, IN_SWAP);
    await victim.run('systemctl', 'disable', 'lifeboat');
    await victim.powerCut();
    await victim.boot();
    await expect.poll(() => victim.shell('docker logs --tail 50 etcd 2>&1'), PATIENT).toMatch(/proxy/);
    expect((await victim.run('ls', DATA_DIR)).split('\n')).not.toContain('member');
    await victim.run('systemctl', 'enable', '--now', 'lifeboat');
    expect(await endOf(plan)).toBe('finished');
    await expectEverywhere(contents.finished);
    await operator.type(hosts[0], `lifeboat restore undo ${plan.decided.operation}`);
    await expectEverywhere(contents.old);
  });

  variant('roll back if one container cannot start on the new data', async () => {
    reportOnFailure(hosts, operator);
    const [, , victim] = hosts;
    const { plan, contents } = await interrupt(victim, 'after committing/install-member/done');
    await victim.shell(`chown -R 0:0 ${DATA_DIR}/member; systemctl start lifeboat`);
    expect(await endOf(plan)).toBe('rolled-back');
    await expectEverywhere(contents.old);
  });

  variant('take back a member that has lost its data', async () => {
    reportOnFailure(hosts, operator);
    await loseData(hosts[2]);
    await operator.type(hosts[2], 'lifeboat member rejoin');
    await expectEverywhere(await contentsOf(hosts[0]));
    expect(await hosts[2].run('find', `${DATA_DIR}/member`, '!', '-uid', '1001')).toBe('');
  });

  for (const [at, point] of CRASH_POINTS.entries())
    variant(`end all-old or all-new if an agent is killed ${point}`, async () => {
      reportOnFailure(hosts, operator);
      const victim = hosts[at % hosts.length] ?? hosts[0];
      const { plan, contents } = await interrupt(victim, point);
      await victim.run('systemctl', 'start', 'lifeboat');
      const phase = await endOf(plan);
      expect(phase).toMatch(/^(finished|aborted)$/);
      await expectEverywhere(phase === 'finished' ? contents.finished : contents.old);
    });
});

/** With TLS, the network of the host, and bind mounts at other paths. */
async function startMember(host: Host, pki: string): Promise<void> {
  await writePki(host, { from: pki, to: ETCD_PKI, gid: 1001 });
  const variables = etcdDefaults(host, hosts, '/data')
    .replaceAll(ETCD_PKI, '/pki')
    .replaceAll(/^.*(HEARTBEAT|ELECTION).*\n/gm, '');
  await host.write('/root/etcd.env', variables);
  await host.shell(`
    install --directory --owner 1001 --group 1001 --mode 700 ${DATA_DIR}
    ${ENGINES[hosts.indexOf(host)] ?? ''} run --detach --name etcd --restart always --network host --user ${USER} \\
      --volume ${DATA_DIR}:/data --volume ${ETCD_PKI}:/pki:ro --env-file /root/etcd.env ${IMAGE}`);
}

async function loseData(host: Host): Promise<void> {
  await host.shell(`rm -rf ${DATA_DIR}/*; pkill -KILL --uid 1001 etcd`);
  await expect.poll(async () => (await statusOf(host)).etcd.problem, PATIENT).toMatch(/lost its data/);
}

/** Begins a restore that loses one write. Returns when the agent of `victim` has died at the point. */
async function interrupt(victim: Host, point: string) {
  const [first] = hosts;
  const dropIn = '/run/systemd/system/lifeboat.service.d/crash.conf';
  await onAll({ hosts }, (host) => host.shell(`rm -rf ${DATA_DIR}/member.*`));
  await victim.write(dropIn, `[Service]\nEnvironment="LIFEBOAT_CRASH_AT=${point}"\nRestart=no\n`);
  await victim.shell('systemctl daemon-reload; systemctl restart lifeboat');
  await expectClusterComplete({ hosts });
  const finished = await contentsOf(first);
  const { revision = 0 } = (await statusOf(first)).etcd;
  await first.run('lifeboat', 'snapshot', 'save');
  await etcdctl(first, 'put', point, 'later');
  const contents = { finished, old: await contentsOf(first) };
  const plan = await planOn(first, '--revision', String(revision), '--discard-current');
  runUnwatched(first, plan);
  await untilUnit(victim, 'lifeboat', 'ActiveState', 'failed');
  await victim.shell(`rm ${dropIn}; systemctl daemon-reload`);
  return { plan, contents };
}

async function endOf(plan: RestorePlan): Promise<string> {
  for (const host of hosts)
    await until(
      `the end on ${host.name}`,
      async () => (await viewAt(host, plan))?.endedAt !== undefined,
      120_000,
    );
  return [...new Set(await onAll({ hosts }, async (host) => (await viewAt(host, plan))?.phase))].join();
}

async function expectEverywhere(contents: readonly string[]): Promise<void> {
  await expectClusterComplete({ hosts });
  for (const host of hosts) {
    expect(await contentsOf(host)).toEqual(contents);
    await expect.poll(() => host.run('ls', DATA_DIR), PATIENT).not.toContain('proxy');
  }
}
