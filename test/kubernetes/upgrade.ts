import { expect } from 'vitest';
import { SNAPSHOT_ID } from '../hosts/stories/story.ts';
import { PATCHES } from './kubeadm-config.ts';
import { expectGreen, type KubeadmSite } from './kubeadm-site.ts';
import { bootAfter, configMapsOn, EVENTUALLY, expectFencedAtBoot, kubectl, MANIFESTS } from './on-nodes.ts';

/** The lab has one release of Kubernetes, so kubeadm upgrades only etcd. Returns the pinned snapshot. */
export async function upgradeNodes(site: KubeadmSite): Promise<string> {
  const { nodes, transcript } = site;
  const [first, ...others] = nodes;
  const begin = transcript.length;
  await site.story('Upgrade Kubernetes', { hosts: { any: [first], each: nodes } }).type(async () => {
    const options = `--patches ${PATCHES} --ignore-preflight-errors all --certificate-renewal=false`;
    await first.shell(`
      kubectl -n kube-system get configmap kubeadm-config -o yaml |
        sed "s/$(</srv/lab/etcd-version)/$(</srv/lab/next-etcd-version)/" | kubectl replace -f -
      kubeadm upgrade apply --force $(</srv/lab/kubernetes-version) ${options}`);
    for (const node of others) await node.shell(`kubeadm upgrade node ${options}`);
  });
  for (const node of nodes) expect(await node.run('cat', `${MANIFESTS}/etcd.yaml`)).not.toContain('existing');
  await expectEtcdRelease(site, 'next-etcd-version');
  await expectGreen(site);
  return SNAPSHOT_ID.exec(transcript.slice(begin).join('\n'))?.[0] ?? 'unknown';
}

export async function wipeAndBootTwo(site: KubeadmSite): Promise<void> {
  const [survivor, ...lost] = site.nodes;
  await kubectl(survivor, 'create', 'configmap', 'after-upgrade');
  const before = await configMapsOn(survivor);
  await Promise.all(lost.map((node) => bootAfter(node, 'rm -r /var/lib/etcd/member', 30)));
  await Promise.all(lost.map(expectFencedAtBoot));

  const status = async () => (await site.operator.try(survivor, 'lifeboat status --all')).stdout;
  await expect.poll(status, EVENTUALLY).toMatch(/lifeboat restore run$/m);
  await site.story('Quorum is lost', { hosts: { survivor: [survivor] } }).type();
  for (const node of site.nodes) expect(await configMapsOn(node)).toEqual(before);
}

export async function goBack(site: KubeadmSite, pinnedId: string): Promise<void> {
  const [first] = site.nodes;
  await kubectl(first, 'create', 'configmap', 'given-up');
  const hosts = { any: [first], each: site.nodes };
  await site.story('Go back after a failed upgrade', { hosts, known: { ID: pinnedId } }).type();
  expect(await configMapsOn(first)).not.toContain('given-up');
  await expectEtcdRelease(site, 'etcd-version');
}

async function expectEtcdRelease({ nodes }: KubeadmSite, file: string): Promise<void> {
  for (const node of nodes)
    expect(await node.shell("/proc/$(pgrep --full '^etcd --')/exe --version")).toContain(
      await node.run('cat', `/srv/lab/${file}`),
    );
}
