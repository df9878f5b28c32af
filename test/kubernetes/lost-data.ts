import { appendFile, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { stringify } from 'yaml';
import type { ClusterStatus } from '../../src/formats/status/cluster-status.ts';
import { documentedCommands } from '../hosts/documented-commands.ts';
import type { Host } from '../hosts/host.ts';
import { joinCommandFor } from '../hosts/set-up-cluster.ts';
import { KIT_PATHS } from '../hosts/stories/site.ts';
import { ENCRYPTION_FILE, initSettings, JOIN_OPTIONS } from './kubeadm-config.ts';
import type { KubeadmSite } from './kubeadm-site.ts';
import { installNode, installNodes, joinCluster, type Nodes } from './kubernetes-lab.ts';
import {
  configMapsOn,
  EVENTUALLY,
  expectFenced,
  expectNewDeploymentRuns,
  isApiReady,
  kubectl,
  loseEtcdData,
  MANIFESTS,
  saveSnapshot,
} from './on-nodes.ts';
import { Workload } from './workload.ts';

/** The survivor may not have applied what the others acknowledged last. */
const MAY_BE_LOST_MS = 2000;
/** The agent of a wiped node is paused for at least this time. */
const PAUSE_MS = 15_000;

/** Two nodes lose etcd's data under a workload. Returns the time from the first command to three ready API servers. */
export async function restoreLostQuorum(site: KubeadmSite): Promise<number> {
  const { nodes } = site;
  const [survivor] = nodes;
  const kubelets = await kubeletsOf(nodes);
  await using workload = new Workload(survivor);
  const lostAtMs = await loseQuorumUnder(workload, site);
  await Promise.all(nodes.slice(1).map(expectFenced));

  const typedAtMs = performance.now();
  await site.story('Quorum is lost', { hosts: { survivor: [survivor] } }).type();
  const tookMs = performance.now() - typedAtMs;
  expect(await Promise.all(nodes.map(isApiReady))).toEqual([true, true, true]);

  const countAtEnd = workload.acknowledged.size;
  await expect.poll(() => workload.acknowledged.size, EVENTUALLY).toBeGreaterThan(countAtEnd);
  await workload.stopWriting();
  const due = [...workload.acknowledged].filter(
    ([, atMs]) => atMs < lostAtMs - MAY_BE_LOST_MS || atMs > typedAtMs,
  );
  for (const node of nodes)
    expect(await configMapsOn(node)).toEqual(expect.arrayContaining(due.map(([name]) => name)));
  const present = new Set(await configMapsOn(survivor));
  await expect.poll(() => workload.followed, EVENTUALLY).toEqual(present);
  await expectNewDeploymentRuns(nodes, 'after-restore');
  expect(await kubeletsOf(nodes)).toEqual(kubelets);
  const missing = [...workload.acknowledged.keys()].filter((name) => !present.has(name));
  site.transcript.push(`${missing.length} of ${workload.acknowledged.size} acknowledged objects are lost.`);
  return tookMs;
}

/** Returns the time of the loss. */
export async function loseQuorumUnder(
  workload: Workload,
  { nodes: [, ...lost] }: KubeadmSite,
): Promise<number> {
  await workload.start();
  // These take longer than MAY_BE_LOST_MS.
  await expect.poll(() => workload.acknowledged.size, EVENTUALLY).toBeGreaterThan(40);
  expect(workload.followed.size).toBeGreaterThan(0);
  const lostAtMs = performance.now();
  await Promise.all(lost.map(loseEtcdData));
  return lostAtMs;
}

async function kubeletsOf(nodes: readonly Host[]): Promise<string[]> {
  return await Promise.all(nodes.map((node) => node.unit('kubelet', 'MainPID')));
}

/** As kubeadm wrote it, the manifest of the first node founds a cluster of one member. */
export async function rejoinFirstNode(site: KubeadmSite): Promise<void> {
  const [first, second] = site.nodes;
  const before = await configMapsOn(second);
  expect(await first.run('cat', `${MANIFESTS}/etcd.yaml`)).toContain('--initial-cluster-state=existing');
  await loseEtcdData(first);
  // The kubelet can start etcd again, before the agent stops the whole control plane.
  await expectFenced(first);
  expect(await first.shell('find /var/lib/etcd -path "/var/lib/etcd/member/*.wal"')).toBe('');
  const status = await adviceOn(site, first);
  expect(status).toContain('lifeboat member rejoin');
  expect(status).not.toContain('--discard-current');

  await site.story('One node is lost', { hosts: { lost: [first] } }).typeBlock(0);
  await expect.poll(() => configMapsOn(first), EVENTUALLY).toEqual(before);
}

/**
 * Types `lifeboat status`. If the other hosts answer too late for it, types the command that it
 * names.
 */
async function adviceOn({ operator }: KubeadmSite, node: Host): Promise<string> {
  const { stdout } = await operator.try(node, 'lifeboat status');
  if (!/no answer within \d+ s/.test(stdout)) return stdout;
  expect(stdout).toContain('lifeboat status --all');
  return (await operator.try(node, 'lifeboat status --all')).stdout;
}

/**
 * Wipes nodes while their agents are paused, and returns those that then count as wiped. The
 * manifest of the last node lists all members, so its etcd gets as far as a log. That log stays
 * blank under the old leader, and a new leader fills it.
 */
export async function wipeUnseen(
  { nodes, transcript }: KubeadmSite,
  lost: readonly Host[],
): Promise<string[]> {
  const [first, , last] = nodes;
  const signalAgents = (name: string) =>
    Promise.all(
      lost.map(async (node) => await node.run('kill', name, await node.unit('lifeboat', 'MainPID'))),
    );
  await signalAgents('-STOP');
  await Promise.all(lost.map(loseEtcdData));
  await sleep(PAUSE_MS);
  // A kubelet can delay the restart. With two wiped nodes, only a refilled member brings the API
  // back.
  await expect.poll(() => last.shell('ls /var/lib/etcd/member/wal'), EVENTUALLY).toContain('.wal');
  await expect.poll(() => isApiReady(first), EVENTUALLY).toBe(true);
  await signalAgents('-CONT');
  await Promise.all(lost.map(expectFenced));
  transcript.push(await last.shell("journalctl -u lifeboat -g 'stays stopped' -n 1"));
  const { hosts } = JSON.parse(
    (await first.lifeboat('status', '--all', '-o', 'json')).stdout,
  ) as ClusterStatus;
  return hosts.filter(({ isWiped }) => isWiped === true).map(({ agent }) => agent);
}

/** The last node gets a new disk, and kubeadm adds it again. */
export async function replaceDisk({ nodes, operator, kit }: KubeadmSite): Promise<void> {
  const [survivor, , lost] = nodes;
  await lost.powerCut();
  await installNode(lost, nodes);
  await survivor.shell(`
    cd /etc/kubernetes/pki/etcd
    export ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=peer.crt ETCDCTL_KEY=peer.key
    etcdctl=/proc/$(pgrep --full '^etcd --')/root/usr/local/bin/etcdctl
    $etcdctl member remove $($etcdctl member list | grep ${lost.name} | cut -d, -f1)
    kubectl delete node ${lost.name}`);
  await lost.write(ENCRYPTION_FILE, await readFile(survivor.path(ENCRYPTION_FILE)), { mode: 0o600 });
  await lost.write(KIT_PATHS.CREDENTIALS, kit.get(KIT_PATHS.CREDENTIALS) ?? '', { mode: 0o600 });
  await joinCluster(lost);
  await operator.installPackage(lost);

  const [, [invite = '', join = ''] = []] = await documentedCommands('kubernetes.md', 'One node is lost');
  const printed = joinCommandFor(lost, await operator.type(survivor, invite));
  const credentials = `--s3-credentials ${KIT_PATHS.CREDENTIALS}`;
  await operator.type(lost, join.replace('lifeboat join ADDRESS', `${printed} ${credentials}`));
}

/** All nodes get new disks. Only the bucket and the kit are left. */
export async function recoverFromBucket(site: KubeadmSite<Nodes>): Promise<void> {
  const { nodes } = site;
  const [first, ...others] = nodes;
  const word = 'kept-in-the-bucket';
  await kubectl(first, 'create', 'secret', 'generic', 'login', `--from-literal=word=${word}`);
  const id = await saveSnapshot(first);
  const database = `/var/lib/etcd-lifeboat/snapshots/${id}/snapshot.db`;
  expect(await first.shell(`grep -aoE '${word}|k8s:enc:aesgcm' ${database} | sort -u`)).toBe(
    'k8s:enc:aesgcm',
  );
  await site.operator.type(first, 'lifeboat snapshot push');
  const authority = await first.run('cat', '/etc/kubernetes/pki/ca.crt');

  await Promise.all(nodes.map((node) => node.powerCut()));
  await installNodes(nodes);
  for (const node of nodes)
    for (const path of Object.values(KIT_PATHS))
      await node.write(path, `${site.kit.get(path)}\n`, { mode: 0o600 });
  const known = { JOIN_COMMAND: '' };
  const story = site.story(others.length > 0 ? 'All nodes are lost' : 'The machine is lost', {
    hosts: { each: nodes, node: nodes, first: [first], others },
    known,
  });
  const placing = (await story.typeBlock(0)).match(/(?<=^ +)install -D .*/gm) ?? [];
  expect(placing).toHaveLength(2);
  for (const node of nodes) {
    expect(await node.run('ls', MANIFESTS)).toBe('');
    for (const command of placing) await site.operator.type(node, command);
  }
  await appendFile(
    first.path('/etc/kubernetes/kubeadm-config.yaml'),
    `---\n${stringify(initSettings(first))}`,
  );
  known.JOIN_COMMAND = `${(await story.typeBlock(1)).trim()} ${JOIN_OPTIONS}`;
  if (others.length > 0) await story.typeBlock(2);

  for (const node of nodes) {
    expect(atob(await kubectl(node, 'get', 'secret', 'login', '--output=jsonpath={.data.word}'))).toBe(word);
    expect(await node.run('cat', '/etc/kubernetes/pki/ca.crt')).toBe(authority);
  }
  await expectNewDeploymentRuns(nodes, 'after-recovery');
}
