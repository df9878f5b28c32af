import { stringify } from 'yaml';
import type { Host } from '../hosts/host.ts';

export const HAPROXY_PORT = 8443;
export const HAPROXY_MANIFEST = '/etc/kubernetes/manifests/haproxy.yaml';
const CONFIG = '/etc/haproxy/haproxy.cfg';

/** Adds a static pod in front of all API servers. As in its usual image, no flag names its file. */
export async function addHaproxy(node: Host, nodes: readonly Host[]): Promise<void> {
  const lines = [
    ...['global', ' maxconn 200', 'listen api', ` bind :${HAPROXY_PORT}`, ' option redispatch 1'],
    ...[' timeout connect 2s', ' timeout client 1h', ' timeout server 1h'],
    ...[' option httpchk GET /readyz', ' default-server check check-ssl verify none inter 3s rise 1'],
    ...nodes.map(({ name, address }) => ` server ${name} ${address}:6443`),
  ];
  await node.write(CONFIG, `${lines.join('\n')}\n`);
  const container = {
    name: 'haproxy',
    image: 'localhost/lab/haproxy:lab',
    volumeMounts: [{ name: 'config', mountPath: '/usr/local/etc/haproxy/haproxy.cfg' }],
    securityContext: { runAsUser: 99 },
  };
  const spec = {
    hostNetwork: true,
    terminationGracePeriodSeconds: 1,
    containers: [container],
    volumes: [{ name: 'config', hostPath: { path: CONFIG, type: 'File' } }],
  };
  const metadata = { name: 'haproxy', namespace: 'kube-system' };
  await node.write(HAPROXY_MANIFEST, stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec }));
}
