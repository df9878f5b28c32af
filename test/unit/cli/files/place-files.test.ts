import { expect, test } from 'vitest';
import {
  isCoveredBy,
  kubeadmConfigPath,
  losesEncryption,
  modeToWrite,
  pkiLinkOf,
  placeFiles,
  type StoredFile,
} from '../../../../src/cli/files/place-files.ts';
import { podText } from '../../../support/host/pod-files.ts';

const K = '/etc/kubernetes';
const pem = (label: string): string => `-----BEGIN ${label}-----\nAAAA\n-----END ${label}-----\n`;

function file(path: string, text = 'text'): StoredFile {
  return { path, mode: 0o644, uid: 0, gid: 0, content: Buffer.from(text) };
}

function targetsOf(...files: StoredFile[]): string[] {
  return placeFiles(files).map(({ path, asidePath }) => asidePath ?? path);
}

test.each(['pki/ca.key', 'pki/etcd/ca.crt', 'pki/front-proxy-ca.crt', 'pki/sa.pub', 'enc/enc.yaml'])(
  '%s belongs to the cluster, and goes to its own place',
  (name) => {
    expect(targetsOf(file(`${K}/${name}`))).toEqual([`${K}/${name}`]);
  },
);

test.each([
  'manifests/etcd.yaml',
  'manifests/.etcd.yaml',
  'kubelet.conf',
  'admin.conf',
  'pki/apiserver.crt',
  'pki/etcd/peer.key',
  'ssl/apiserver.crt',
])('%s belongs to one node, and goes aside', (name) => {
  expect(targetsOf(file(`${K}/${name}`))).toEqual([`${K}/from-snapshot/${name}`]);
});

test("a static pod in any directory and the kubelet's files go aside", () => {
  expect(
    targetsOf(
      file('/etc/kubelet.d/a.yaml', 'apiVersion: v1\r\nkind: "Pod"\r\n'),
      file('/etc/kubelet.d/b.json', '{"apiVersion": "v1", "kind": "Pod"}'),
      file('/var/lib/kubelet/config.yaml'),
      file('/etc/admission.yaml', 'kind: PodSecurityConfiguration\n'),
    ),
  ).toEqual([
    '/etc/from-snapshot/kubelet.d/a.yaml',
    '/etc/from-snapshot/kubelet.d/b.json',
    '/var/lib/kubelet/from-snapshot/config.yaml',
    '/etc/admission.yaml',
  ]);
});

test('the files of an earlier recovery do not take the place of newer ones', () => {
  const config = file(kubeadmConfigPath([file('/etc/hosts'), file(`${K}/pki/ca.crt`)]) ?? '');
  const manifests = [file(`${K}/from-snapshot/manifests/etcd.yaml`), file(`${K}/manifests/etcd.yaml`)];
  expect(placeFiles([...manifests, config, { ...config, isFromData: true }])).toMatchObject([
    { path: `${K}/manifests/etcd.yaml` },
    { asidePath: `${K}/from-snapshot/kubeadm-config.yaml` },
    { path: `${K}/kubeadm-config.yaml`, isFromData: true },
  ]);
});

test.each([
  [pem('CERTIFICATE').repeat(2), 0o666, 0o644],
  [pem('PUBLIC KEY'), 0o600, 0o600],
  [pem('RSA PRIVATE KEY'), 0o755, 0o600],
  [pem('CERTIFICATE') + pem('PRIVATE KEY'), 0o644, 0o600],
  ['kind: EncryptionConfiguration', 0o644, 0o600],
  ['#!/bin/sh', 0o755, 0o700],
])('only certificates and public keys stay readable for others: %j', (text, mode, expected) => {
  expect(modeToWrite({ mode, content: Buffer.from(text) })).toBe(expected);
});

test('a directory covers only what is below it', () => {
  const paths = ['/a/b', '/a/b/c', '/a/bc', '/d/e', '/a'];
  expect(paths.filter((path) => isCoveredBy(['/a/b', '/d/'], path))).toEqual(['/a/b', '/a/b/c', '/d/e']);
});

test('an encryption option that only the former manifest has is noticed', () => {
  const loses = (manifest: string, config: string): boolean =>
    losesEncryption([
      file(`${K}/manifests/kube-apiserver.yaml`, manifest),
      { ...file(`${K}/kubeadm-config.yaml`, config), isFromData: true },
    ]);
  expect(loses('- --encryption-provider-config=/a', '')).toBe(true);
  expect(loses('- --encryption-provider-config=/a', '- name: encryption-provider-config')).toBe(false);
  expect(loses('', '')).toBe(false);
});

test('an added pod goes aside with its own files, but not with those that the API server needs', () => {
  const shared = { '/enc': `${K}/enc`, '/pki': `${K}/pki` };
  const placed = placeFiles([
    file(`${K}/manifests/kube-apiserver.yaml`, podText(['kube-apiserver'], shared)),
    file(`${K}/manifests/kms.yaml`, podText(['kms'], { ...shared, '/own': '/etc/kms', '/host': '/' })),
    ...['/etc/kms/token', `${K}/enc/enc.yaml`, `${K}/pki/ca.key`, '/etc/other'].map((path) => file(path)),
  ]);
  expect(placed.filter(({ ofAddedPod }) => ofAddedPod).map(({ asidePath }) => asidePath)).toEqual([
    `${K}/from-snapshot/manifests/kms.yaml`,
    `${K}/from-snapshot/etc/kms/token`,
  ]);
});

test('only the keys of Kubespray need the link pki', () => {
  expect(['ssl', 'pki'].map((name) => pkiLinkOf([file(`${K}/${name}/ca.crt`)]))).toEqual([
    `${K}/pki`,
    undefined,
  ]);
});
