// Static pods that an operator has added to those of kubeadm: kube-vip, haproxy or a KMS plugin.
import { basename } from 'node:path';
import { etcdContainerOf, hostPathOf, type PodManifest } from './pod-manifest.ts';

export const CONTROL_PLANE_PROGRAMS = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'];

/** What the system or kubeadm makes for each node, and directories that many programs share. */
const NOT_OWN = [
  /^\/(proc|sys|dev|run|lib|lib64|s?bin|var\/(run|log|lib\/(kubelet|etcd[^/]*)))(\/|$)/,
  /^\/usr(?!\/local\/etc\/)(\/|$)/,
  /^\/etc\/(hosts|hostname|localtime|machine-id|os-release|resolv\.conf|passwd|group)$/,
  /^\/etc\/(ssl\/certs|pki\/(tls\/certs|ca-trust)|ca-certificates|etcd-lifeboat)(\/|$)/,
  /^\/(etc(\/ssl|\/pki)?|opt|srv|root|home|var(\/lib)?)?$/,
  /\/etc\/kubernetes($|\/(pki|ssl|manifests)(\/|$)|\/(admin|super-admin|kubelet)\.conf$)/,
];

export function isAddedPod(pod: PodManifest): boolean {
  const names = [pod.name, ...pod.containers.map(({ argv }) => basename(argv[0] ?? ''))];
  return etcdContainerOf(pod) === undefined && !names.some((name) => CONTROL_PLANE_PROGRAMS.includes(name));
}

/** Returns the paths on the host that a pod mounts or names, and that can be its configuration. */
export function ownPathsOf({ containers }: PodManifest): string[] {
  const paths = containers.flatMap((container) =>
    [
      ...container.mounts.map(({ mountPoint }) => mountPoint),
      ...[...container.argv, ...Object.values(container.environment)].flatMap((word) => word.split(/[\s=,]/)),
    ].flatMap((path) => (path.startsWith('/') ? (hostPathOf(container, path) ?? []) : [])),
  );
  return [...new Set(paths)].filter((path) => !NOT_OWN.some((pattern) => pattern.test(path)));
}
