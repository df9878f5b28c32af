import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { builtEtcd } from '../../tools/programs/provide-etcd.ts';
import { provideKubernetes, whyNoKubernetes } from '../../tools/programs/provide-kubernetes.ts';
import { HostLab, openLabOfKind, type LabPlace } from '../hosts/host-lab.ts';
import type { Host } from '../hosts/host.ts';
import type { ThreeHosts } from '../hosts/stories/cluster.ts';
import { BUCKET_HOST } from '../hosts/stories/lab-bucket.ts';
import { whyNoHosts } from '../hosts/why-no-hosts.ts';
import { RUNS_ALL } from '../support/all-cases.ts';
import { until } from '../support/until.ts';
import { addHaproxy } from './haproxy.ts';
import {
  API_NAME,
  ENCRYPTION_FILE,
  encryptionConfig,
  initConfig,
  joinConfig,
  PATCHES,
  patchOf,
  STATIC_PODS,
} from './kubeadm-config.ts';

const SCRIPT = fileURLToPath(new URL('lab.sh', import.meta.url));
const DEBIAN_FILES = [
  '/usr/bin/containerd',
  '/usr/sbin/runc',
  '/usr/lib/cni/bridge',
  '/usr/sbin/iptables',
  ...(RUNS_ALL ? ['/usr/sbin/haproxy'] : []),
];
export const KUBEADM_CONFIG = '/root/kubeadm.yaml';

/** Why there can be no Kubernetes on this machine, or `undefined` when there can. */
export function whyNoKubernetesLab(): string | undefined {
  const missing = DEBIAN_FILES.filter((path) => !existsSync(path));
  return whyNoHosts() ?? (missing.length > 0 ? `needs ${missing.join(', ')}` : whyNoKubernetes());
}

/** A lab of three hosts, which have no disks yet: see `installNodes`. */
export async function openKubernetesLab(): Promise<HostLab> {
  const env = {
    KUBERNETES_BIN: await provideKubernetes(),
    ETCD_BIN: await etcdDirectory('3.6'),
    NEXT_ETCD_BIN: RUNS_ALL ? await etcdDirectory('3.7') : '',
    NODE: process.execPath,
  };
  return await openLabOfKind({ script: SCRIPT, env }, 3);
}

export async function etcdDirectory(release: '3.6' | '3.7'): Promise<string> {
  const etcd = await builtEtcd(release);
  if ('missing' in etcd || etcd.directory === undefined)
    throw new Error(`no etcd ${release}: npm run etcd:build`);
  return etcd.directory;
}

export type Nodes = readonly [Host, ...Host[]];

/** The lab that `npm run lab:kubernetes` keeps open. Disposing leaves it open. */
export async function attachKubernetesLab(place: LabPlace): Promise<HostLab> {
  const lab = new HostLab(SCRIPT, place, 3);
  await Promise.all(lab.hosts.map((host) => host.untilBooted(0)));
  return lab;
}

export function nodesOf({ hosts: [first, second, third] }: HostLab): ThreeHosts {
  if (first === undefined || second === undefined || third === undefined) throw new Error('too few hosts');
  return [first, second, third];
}

/** Gives each host a new disk with the images and kubeadm's configuration, but with no key of a cluster. */
export async function installNodes(nodes: Nodes): Promise<void> {
  await Promise.all(nodes.map((node) => installNode(node, nodes)));
}

export async function installNode(node: Host, nodes: Nodes): Promise<void> {
  await node.install();
  await node.boot();
  // Like many nodes of Kubespray, whose API servers listen on `::` nevertheless.
  await node.try('ip', 'address', 'delete', '::1/128', 'dev', 'lo');
  // A program tries the addresses of a name in their order.
  const lines = [node, ...nodes.filter((other) => other !== node)].map(
    ({ address, name }) => `${address} ${name} ${API_NAME}\n`,
  );
  await node.write(
    '/etc/hosts',
    `127.0.0.1 localhost\n${lines.join('')}${BUCKET_HOST.address} ${BUCKET_HOST.name}\n`,
  );
  for (const name of STATIC_PODS) await node.write(`${PATCHES}/${name}.yaml`, patchOf(name));
  const [kubernetes = '', etcd = ''] = (await node.shell('cat /srv/lab/{kubernetes,etcd}-version')).split(
    '\n',
  );
  const [first] = nodes;
  await node.write(
    KUBEADM_CONFIG,
    node === first ? initConfig(node, { kubernetes, etcd }) : joinConfig(node, first),
  );
  await node.shell('for image in /srv/lab/images/*.tar; do ctr -n k8s.io images import "$image"; done');
}

/** Makes a cluster with a new CA and a new key for its Secrets. */
export async function foundCluster(nodes: Nodes): Promise<void> {
  const encryption = encryptionConfig(randomBytes(32));
  for (const node of nodes) await node.write(ENCRYPTION_FILE, encryption, { mode: 0o600 });
  if (RUNS_ALL) for (const node of nodes) await addHaproxy(node, nodes);
  const [first, second, third] = nodes;
  await first.run('kubeadm', 'init', '--config', KUBEADM_CONFIG, '--upload-certs');
  // etcd takes one new member at a time. The rest of a join, which takes longer, can overlap with the next.
  if (second !== undefined && third !== undefined)
    await Promise.all([joinCluster(second), untilVotes(second).then(() => joinCluster(third))]);
  await first.run('kubectl', 'wait', '--for=condition=Ready', 'nodes', '--all', '--timeout=5m');
}

export async function joinCluster(node: Host): Promise<void> {
  await node.run('kubeadm', 'join', '--config', KUBEADM_CONFIG);
}

/** A learner fails this probe. */
async function untilVotes(node: Host): Promise<void> {
  const probe = `exec 3<>/dev/tcp/127.0.0.1/2381; printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3`;
  const votes = async (): Promise<boolean> => (await node.shell(`sleep 0.3; ${probe}`)).includes(' 200 OK');
  await until(`the member on ${node.name} votes`, votes, 300_000);
}
