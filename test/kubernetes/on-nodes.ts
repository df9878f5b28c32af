import { expect } from 'vitest';
import type { Host } from '../hosts/host.ts';
import { SNAPSHOT_ID } from '../hosts/stories/story.ts';
import { STATIC_PODS } from './kubeadm-config.ts';

/** For a busy machine. Each look starts a large program. */
export const EVENTUALLY = { timeout: 240_000, interval: 1000 };
export const MANIFESTS = '/etc/kubernetes/manifests';

/** Asks the API server of this very node. The command must succeed. */
export async function kubectl(node: Host, ...args: string[]): Promise<string> {
  return await node.run('kubectl', `--server=https://${node.address}:6443`, ...args);
}

export async function create(node: Host, ...objects: object[]): Promise<void> {
  await node.write('/root/objects.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects }));
  await kubectl(node, 'create', '--validate=false', '--filename=/root/objects.json');
}

export async function configMapsOn(node: Host): Promise<string[]> {
  return (await kubectl(node, 'get', 'configmaps', '--output=jsonpath={.items[*].metadata.name}')).split(' ');
}

export async function isApiReady(node: Host): Promise<boolean> {
  const answer = await kubectl(node, 'get', '--raw=/readyz', '--request-timeout=5s').catch(() => '');
  return answer === 'ok';
}

/** Its pods run on different nodes. */
export function deployment(name: string, replicas: number, namespace = 'default'): object {
  const labels = { app: name };
  const apart = { labelSelector: { matchLabels: labels }, topologyKey: 'kubernetes.io/hostname' };
  const spec = {
    containers: [{ name, image: 'localhost/lab/pause:3.10.1', imagePullPolicy: 'Never' }],
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } },
    terminationGracePeriodSeconds: 0,
  };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, namespace },
    spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}

/** This needs a controller manager, a scheduler, and the kubelets of all nodes. */
export async function expectNewDeploymentRuns(
  nodes: readonly [Host, ...Host[]],
  name: string,
): Promise<void> {
  const [first] = nodes;
  await create(first, deployment(name, nodes.length));
  await kubectl(first, 'rollout', 'status', `deployment/${name}`, '--timeout=4m');
  await kubectl(first, 'delete', `deployment/${name}`, '--wait=false');
}

/** The names of the static pods whose programs run. */
export async function controlPlaneOn(node: Host): Promise<string[]> {
  const programs = (await node.run('ps', '-e', '-o', 'args=')).split('\n').map((line) => line.split(' ')[0]);
  return STATIC_PODS.filter((name) => programs.includes(name));
}

/** Each node has its four manifests and no other, runs them, and has a ready API server. */
export async function expectControlPlanes(nodes: readonly Host[]): Promise<void> {
  for (const node of nodes) {
    const entries = await node.shell(
      `find ${MANIFESTS} -mindepth 1 ! -name haproxy.yaml -printf '%y %P\\n' | sort`,
    );
    expect(entries.split('\n'), `on ${node.name}`).toEqual(STATIC_PODS.map((name) => `f ${name}.yaml`));
    await expect.poll(() => controlPlaneOn(node), EVENTUALLY).toEqual(STATIC_PODS);
    await expect.poll(() => isApiReady(node), EVENTUALLY).toBe(true);
  }
}

/** etcd dies, and its files are gone. The kubelet then starts it again. */
export async function loseEtcdData(node: Host): Promise<void> {
  await node.shell(`
    etcd=$(pgrep --full '^etcd --')
    kill -STOP $etcd
    rm -r /var/lib/etcd/member
    kill -KILL $etcd`);
}

/** The agent keeps etcd and the control plane stopped. */
export async function expectFenced(node: Host): Promise<void> {
  await expect.poll(() => controlPlaneOn(node), EVENTUALLY).toEqual([]);
  expect(await node.run('cat', '/var/lib/etcd-lifeboat/hold')).toContain('lost-data');
}

/** Returns its ID. */
export async function saveSnapshot(node: Host): Promise<string> {
  return SNAPSHOT_ID.exec(await node.run('lifeboat', 'snapshot', 'save'))?.[0] ?? 'unknown';
}

/** Returns when the kubelet has started etcd without data, while the agent was paused. */
export async function loseDataUnseen(node: Host): Promise<void> {
  const agent = await node.unit('lifeboat', 'MainPID');
  await node.run('kill', '-STOP', agent);
  await loseEtcdData(node);
  await expect
    .poll(() => node.shell('grep -c /registry/ /var/lib/etcd/member/snap/db'), EVENTUALLY)
    .not.toBe('0');
  await node.run('kill', '-CONT', agent);
}

/** Changes the disk as if the node were off, and boots it with an agent that starts late. */
export async function bootAfter(node: Host, change: string, agentDelaySeconds: number): Promise<void> {
  const dropIn = '/etc/systemd/system/lifeboat.service.d/late.conf';
  await node.write(dropIn, `[Service]\nExecStartPre=/bin/sleep ${agentDelaySeconds}\n`);
  await node.shell(
    `systemctl stop lifeboat kubelet; pkill -KILL --full '^etcd --'; rm -r /var/log/pods/*; ${change}`,
  );
  await node.powerCut();
  await node.boot();
  await node.shell(`rm ${dropIn}; systemctl daemon-reload`);
}

/** The kubelet runs, and has started neither etcd nor an API server since `bootAfter`. */
export async function expectFencedAtBoot(node: Host): Promise<void> {
  await expectFenced(node);
  expect(await node.unit('kubelet', 'ActiveState')).toBe('active');
  expect(await node.shell('journalctl -b -t timeout')).toContain('member start --new-cluster');
  expect(await node.shell('ls /var/log/pods /var/lib/etcd')).not.toMatch(/_etcd-|_kube-apiserver-|^member$/m);
}
