import { stringify } from 'yaml';
import type { Host } from '../hosts/host.ts';
import { RUNS_ALL } from '../support/all-cases.ts';
import { HAPROXY_PORT } from './haproxy.ts';

/** In place of a virtual address, this name has the addresses of all nodes. */
export const API_NAME = 'api.example.org';
export const PATCHES = '/etc/lab/patches';
export const ENCRYPTION_FILE = '/etc/kubernetes/encryption/config.yaml';
export const STATIC_PODS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] as const;

const API_VERSION = 'kubeadm.k8s.io/v1beta4';
const TOKEN = 'lablab.0123456789abcdef';
const CERTIFICATE_KEY = '7'.repeat(64);
const UNMET_CHECKS = ['SystemVerification', 'NumCPU', 'Swap'];

/** What `kubeadm join` needs in the lab if it has no `--config`. */
export const JOIN_OPTIONS = `--patches ${PATCHES} --ignore-preflight-errors ${UNMET_CHECKS.join(',')}`;

export interface Releases {
  readonly kubernetes: string;
  readonly etcd: string;
}

/** For `kubeadm init --config`. Secrets are encrypted at rest. */
export function initConfig(host: Host, releases: Releases): string {
  const encryption = ENCRYPTION_FILE.replace(/\/[^/]*$/, '');
  const documents = [
    { ...initSettings(host), bootstrapTokens: [{ token: TOKEN }], certificateKey: CERTIFICATE_KEY },
    {
      apiVersion: API_VERSION,
      kind: 'ClusterConfiguration',
      kubernetesVersion: releases.kubernetes,
      imageRepository: 'localhost/lab',
      controlPlaneEndpoint: `${API_NAME}:${RUNS_ALL ? HAPROXY_PORT : 6443}`,
      etcd: { local: { imageTag: `${releases.etcd}-0` } },
      apiServer: {
        extraArgs: [
          { name: 'encryption-provider-config', value: ENCRYPTION_FILE },
          { name: 'bind-address', value: '::' },
        ],
        extraVolumes: [{ name: 'encryption', hostPath: encryption, mountPath: encryption, readOnly: true }],
      },
      dns: { disabled: true },
      proxy: { disabled: true },
    },
    KUBELET,
  ];
  return documents.map((document) => stringify(document)).join('---\n');
}

/** What `kubeadm init` must know about a node of the lab. */
export function initSettings(host: Host): object {
  const localAPIEndpoint = { advertiseAddress: host.address };
  return { apiVersion: API_VERSION, kind: 'InitConfiguration', localAPIEndpoint, ...nodeSettings(host) };
}

/** For `kubeadm join --config` of a further control plane node. */
export function joinConfig(host: Host, first: Host): string {
  return stringify({
    apiVersion: API_VERSION,
    kind: 'JoinConfiguration',
    discovery: {
      bootstrapToken: {
        apiServerEndpoint: `${first.address}:6443`,
        token: TOKEN,
        unsafeSkipCAVerification: true,
      },
    },
    controlPlane: { certificateKey: CERTIFICATE_KEY, localAPIEndpoint: { advertiseAddress: host.address } },
    ...nodeSettings(host),
  });
}

/** A busy machine must not fail a probe of liveness. */
export function patchOf(name: (typeof STATIC_PODS)[number]): string {
  const container = { name, livenessProbe: { failureThreshold: 30 } };
  return stringify({ spec: { containers: [container] } });
}

export function encryptionConfig(key: Buffer): string {
  const providers = [{ aesgcm: { keys: [{ name: 'key1', secret: key.toString('base64') }] } }];
  return stringify({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [{ resources: ['secrets'], providers }],
  });
}

function nodeSettings({ address }: Host): object {
  return {
    nodeRegistration: {
      imagePullPolicy: 'Never',
      taints: [],
      ignorePreflightErrors: UNMET_CHECKS,
      kubeletExtraArgs: [{ name: 'node-ip', value: address }],
    },
    patches: { directory: PATCHES },
    timeouts: { controlPlaneComponentHealthCheck: '10m', etcdAPICall: '5m', kubernetesAPICall: '5m' },
  };
}

/** It writes no setting of the kernel, needs no cgroup controller, and evicts nothing. */
const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  protectKernelDefaults: true,
  oomScoreAdj: 1,
  cgroupDriver: 'cgroupfs',
  cgroupsPerQOS: false,
  enforceNodeAllocatable: ['none'],
  localStorageCapacityIsolation: false,
  failSwapOn: false,
  makeIPTablesUtilChains: false,
  imageGCHighThresholdPercent: 100,
  evictionHard: Object.fromEntries(
    ['memory.available', 'nodefs.available', 'nodefs.inodesFree', 'imagefs.available'].map((name) => [
      name,
      '0%',
    ]),
  ),
};
