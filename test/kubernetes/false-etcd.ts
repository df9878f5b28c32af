import { expect } from 'vitest';
import type { Host } from '../hosts/host.ts';
import type { KubeadmSite } from './kubeadm-site.ts';
import { create, EVENTUALLY } from './on-nodes.ts';

const DIRECTORY = '/opt/false-etcd';
const PROGRAMS = '/var/lib/etcd-lifeboat/etcd-programs';

/**
 * Starts an ordinary pod on the first node. It runs its own `etcd` as root, on its own
 * /var/lib/etcd.
 */
export async function startFalseEtcd({ nodes: [node] }: KubeadmSite): Promise<void> {
  // The added bytes tell a copy of this program from one of the real etcd.
  await node.shell(`mkdir -p ${DIRECTORY}; cd ${DIRECTORY}
    cp /proc/$(pgrep --full '^etcd --')/exe etcd; echo false >>etcd`);
  const container = {
    name: 'etcd',
    image: 'localhost/lab/pause:3.10.1',
    imagePullPolicy: 'Never',
    command: ['/false/etcd', '--data-dir=/var/lib/etcd'],
    volumeMounts: [
      { name: 'program', mountPath: '/false' },
      { name: 'data', mountPath: '/var/lib/etcd' },
    ],
  };
  const volumes = [
    { name: 'program', hostPath: { path: DIRECTORY } },
    { name: 'data', emptyDir: {} },
  ];
  const spec = { nodeName: node.name, containers: [container], volumes };
  await create(node, { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'etcd' }, spec });
  await expect.poll(() => filesOfFalseEtcd(node), EVENTUALLY).toContain('/var/lib/etcd/member/snap/db');
}

export async function filesOfFalseEtcd(node: Host): Promise<string> {
  return await node.shell("ls -l /proc/$(pgrep --full '^/false/etcd')/fd");
}

/** Makes the agent copy etcd again, and returns the files that equal the false program. */
export async function copyProgramAgain(node: Host): Promise<string> {
  await node.shell(`rm -r ${PROGRAMS}`);
  await node.lifeboat('doctor');
  return await node.shell(
    `test -x ${PROGRAMS}/3.*/etcd && find ${PROGRAMS} -type f -exec cmp -s ${DIRECTORY}/etcd {} ';' -print`,
  );
}
