import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { Host } from '../hosts/host.ts';
import { inBrackets } from '../hosts/why-no-hosts.ts';
import { RUNS_ALL } from '../support/all-cases.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { addHaproxy, HAPROXY_MANIFEST } from './haproxy.ts';
import { expectGreen, setUp, shareSite, type KubeadmSite } from './kubeadm-site.ts';
import { KUBEADM_CONFIG, whyNoKubernetesLab } from './kubernetes-lab.ts';
import { recoverFromBucket } from './lost-data.ts';
import {
  bootAfter,
  configMapsOn,
  EVENTUALLY,
  expectControlPlanes,
  expectFenced,
  expectFencedAtBoot,
  isApiReady,
  kubectl,
  loseDataUnseen,
  MANIFESTS,
} from './on-nodes.ts';
import { Workload } from './workload.ts';

const reason = whyNoKubernetesLab() ?? (RUNS_ALL ? whyNoS3Server() : undefined);
/** An empty cluster that ran for this time would have passed the revision of the real one. */
const OPERATOR_MS = RUNS_ALL ? 5 * 60_000 : 0;
const DROP_IN = '/etc/systemd/system/kubelet.service.d/50-lifeboat-hold.conf';
const ETCD_PID = "pgrep --full '^etcd --'";

let site: KubeadmSite<readonly [Host]>;

async function nodeWithAgent(): Promise<Host> {
  await site.once(setUp);
  return site.nodes[0];
}

/** Creates an object, and returns all of them when the agent's log has it. */
async function writeObject(node: Host): Promise<string[]> {
  const name = `written-${Date.now()}`;
  await kubectl(node, 'create', 'configmap', name);
  await expect
    .poll(() => node.run('lifeboat', 'changes', '--prefix', '/registry/configmaps/'), EVENTUALLY)
    .toContain(name);
  return await configMapsOn(node);
}

/** Types a section whose command is the one that status advises. Returns its output. */
async function restoreAsAdvised(node: Host, heading: string): Promise<string> {
  const status = async () => (await site.operator.try(node, 'lifeboat status --all')).stdout;
  await expect.poll(status, { ...EVENTUALLY, timeout: 60_000 }).toMatch(/lifeboat restore run$/m);
  return await site.story(heading, { hosts: { node: [node] } }).type();
}

async function changeEtcd(node: Host, script: string): Promise<void> {
  const before = await node.shell(ETCD_PID);
  await node.shell(script);
  await expect.poll(() => node.shell(ETCD_PID), EVENTUALLY).not.toBe(before);
  await expectControlPlanes([node]);
}

async function resetNode(node: Host): Promise<void> {
  await node.shell('kubeadm reset --force');
  await addHaproxy(node, [node]);
}

describe.skipIf(reason !== undefined)(`kubeadm with one node${inBrackets(reason)}`, () => {
  shareSite(
    ([first]) => [first] as const,
    (opened) => {
      site = opened;
    },
  );

  test('the empty cluster of a faster kubelet is stopped, and one command brings all objects back', async () => {
    const node = await nodeWithAgent();
    const objects = await writeObject(node);
    await loseDataUnseen(node);
    await expectFenced(node);
    await sleep(OPERATOR_MS);

    expect(await restoreAsAdvised(node, 'The data directory is lost')).not.toMatch(
      /lifeboat restore undo \d/,
    );

    expect(await configMapsOn(node)).toEqual(objects);
    await expectGreen(site);
    expect(site.transcript.at(-1)).toMatch(/would also copy [\d.]+ MiB of set-aside data/);
  });

  test('a node boots fenced without its data disk, and a late mount ends healthy', async () => {
    const node = await nodeWithAgent();
    const objects = await configMapsOn(node);
    await bootAfter(node, 'cd /var/lib/etcd; mkdir -m 700 disk; mv member disk', 5);
    await expectFencedAtBoot(node);

    await node.shell('mount --bind /var/lib/etcd/disk /var/lib/etcd');

    await expect.poll(() => isApiReady(node), EVENTUALLY).toBe(true);
    await expectGreen(site);
    expect(await configMapsOn(node)).toEqual(objects);
  });

  // The gate tests the parts of the other stories without Kubernetes.
  if (!RUNS_ALL) return;

  test('data that is lost across a reboot comes back', async () => {
    const node = await nodeWithAgent();
    const objects = await writeObject(node);
    await bootAfter(
      node,
      `rm -r /var/lib/etcd/member; sed -i /initial-cluster-state/d ${MANIFESTS}/etcd.yaml`,
      30,
    );
    await expectFencedAtBoot(node);
    await sleep(OPERATOR_MS);

    await restoreAsAdvised(node, 'The data directory is lost');

    expect(await configMapsOn(node)).toEqual(objects);
    await expectGreen(site);
  });

  test('the writes of an etcd that ran on removed files come back, up to the last one', async () => {
    const node = await nodeWithAgent();
    await using workload = new Workload(node);
    await workload.start();
    await expect.poll(() => workload.acknowledged.size, EVENTUALLY).toBeGreaterThan(10);
    await node.shell("rm -r /var/lib/etcd/member; sleep 3; pkill -KILL --full '^etcd --' || true");
    await expectFenced(node);
    await workload.stopWriting();

    await restoreAsAdvised(node, 'The data directory is lost');

    expect(await configMapsOn(node)).toEqual(expect.arrayContaining([...workload.acknowledged.keys()]));
  });

  test('a damaged database is restored, also for an etcd that does not run as root', async () => {
    const node = await nodeWithAgent();
    await changeEtcd(
      node,
      `chown -R 1234 /var/lib/etcd /etc/kubernetes/pki/etcd
      sed 's/^  securityContext:/&\\n    runAsUser: 1234/' ${MANIFESTS}/etcd.yaml >/root/etcd.yaml
      mv /root/etcd.yaml ${MANIFESTS}`,
    );
    const objects = await writeObject(node);
    await node.shell(`etcd=$(${ETCD_PID}); kill -STOP $etcd
      dd if=/dev/urandom of=/var/lib/etcd/member/snap/db bs=4096 count=100 conv=notrunc; kill -KILL $etcd`);

    await restoreAsAdvised(node, 'The database is damaged');

    expect(await configMapsOn(node)).toEqual(objects);
    expect(await node.shell(`ps -o uid= -p $(${ETCD_PID})`)).toContain('1234');
  });

  test('a restore says that controlPlaneEndpoint is dead', async () => {
    const node = await nodeWithAgent();
    await node.run('rm', HAPROXY_MANIFEST);
    const { exitCode, stdout } = await site.operator.try(node, 'lifeboat restore run --discard-current');
    await addHaproxy(node, [node]);
    expect(stdout).toContain('controlPlaneEndpoint did not answer');
    expect(exitCode).toBe(1);
    await expectGreen(site);
  });

  test('the bucket and the kit replace a lost machine', async () => {
    await nodeWithAgent();
    await recoverFromBucket(site);
    await expectGreen(site);
  });

  test('the printed commands alone end the alarm NOSPACE', async () => {
    const node = await nodeWithAgent();
    await changeEtcd(
      node,
      `sed 's/^    - etcd$/&\\n    - --quota-backend-bytes=16000000/' ${MANIFESTS}/etcd.yaml >/root/etcd.yaml
      mv /root/etcd.yaml ${MANIFESTS}`,
    );
    const etcdctl = /for etcdctl, type\s+`(.*)`/.exec(
      (await node.lifeboat('doctor', '--verbose')).stdout,
    )?.[1];
    await node.shell(`while head -c 500000 /dev/zero | ${etcdctl} put /large; do :; done`);
    await expect(kubectl(node, 'create', 'configmap', 'fits')).rejects.toThrow('space exceeded');

    const { stdout } = await site.operator.try(node, 'lifeboat status --all');
    for (const command of stdout.match(/\S*etcdctl --.*/g) ?? []) await site.operator.type(node, command);

    await expect.poll(() => kubectl(node, 'create', 'configmap', 'fits'), EVENTUALLY).toContain('created');
    await expectGreen(site);
  });

  test('kubeadm reset and init pass a running agent, and need one command if it was down', async () => {
    const node = await nodeWithAgent();
    const init = () => node.run('kubeadm', 'init', '--config', KUBEADM_CONFIG);
    await resetNode(node);
    await init();
    await expect
      .poll(async () => (await site.operator.try(node, 'lifeboat history accept')).stdout, EVENTUALLY)
      .toContain('in place of');

    await node.shell('systemctl stop lifeboat');
    await resetNode(node);
    await expect(init()).rejects.toThrow('is a directory');
    await node.shell('systemctl start lifeboat');
    expect((await site.operator.try(node, 'lifeboat status')).stdout).toContain('member start --new-cluster');
    await site.story('Reset a node', { hosts: { node: [node] } }).type();
    await resetNode(node);
    await init();
    await expectControlPlanes([node]);
  });

  test('the drop-in comes without a restart, and the kubelet starts if its check hangs or is gone', async () => {
    const node = await nodeWithAgent();
    const pids = () => node.shell(`systemctl show -p MainPID kubelet lifeboat; ${ETCD_PID}`);
    const before = await pids();
    await node.run('rm', DROP_IN);
    expect((await node.lifeboat('doctor')).stdout).toMatch(/^warn +pod.founding/m);
    await site.operator.try(node, 'lifeboat init');
    expect(await pids()).toBe(before);

    const restart = `test -e ${DROP_IN}; systemctl restart kubelet; systemctl is-active kubelet`;
    await node.write('/root/hang', "#!/bin/sh\ntrap '' TERM\nsleep infinity\n", { mode: 0o755 });
    expect(await node.shell(`mount --bind /root/hang /usr/bin/lifeboat; ${restart}`)).toBe('active');
    await node.shell('umount /usr/bin/lifeboat; dpkg --remove etcd-lifeboat');
    expect(await node.shell(restart)).toBe('active');
    await expectControlPlanes([node]);
  });
});
