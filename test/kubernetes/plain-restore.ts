import { copyFile } from 'node:fs/promises';
import type { Host } from '../hosts/host.ts';
import type { KubeadmSite } from './kubeadm-site.ts';
import { loseQuorumUnder } from './lost-data.ts';
import { Workload } from './workload.ts';

const SCRIPT = '/srv/lab/checkout/test/kubernetes/plain-restore.sh';
const SNAPSHOT = '/root/plain.db';

/** Repeats the loss of quorum, and restores with a script on all nodes at once. Returns the time to ready API servers. */
export async function restoreWithPlainScript(site: KubeadmSite): Promise<number> {
  const { nodes } = site;
  const [survivor, ...lost] = nodes;
  const onAll = (args: (node: Host) => string[]): Promise<unknown> =>
    Promise.all(nodes.map((node) => node.run('bash', SCRIPT, ...args(node))));
  const agents = (verb: string): Promise<unknown> =>
    Promise.all(nodes.map((node) => node.run('systemctl', verb, 'lifeboat')));
  const members = nodes.map((node) => `${node.name}=${peerUrlOf(node)}`).join(',');
  await agents('stop');
  await onAll(() => ['tools']);
  await using workload = new Workload(survivor);
  await loseQuorumUnder(workload, site);

  const startedAtMs = performance.now();
  await survivor.run('bash', SCRIPT, 'save');
  await Promise.all(lost.map((node) => copyFile(survivor.path(SNAPSHOT), node.path(SNAPSHOT))));
  await onAll((node) => ['stage', peerUrlOf(node), members]);
  for (const step of ['stop-control-plane', 'stop-etcd', 'start-etcd']) await onAll(() => [step]);
  await onAll(({ address }) => ['start-control-plane', address]);
  const tookMs = performance.now() - startedAtMs;
  await agents('start');
  return tookMs;
}

function peerUrlOf({ address }: Host): string {
  return `https://${address}:2380`;
}
