import { mkdir } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { describeDistribution } from '../../../../../src/host/discovery/launch/distributions.ts';
import {
  findManifests,
  findNeededFiles,
} from '../../../../../src/host/discovery/pods/control-plane-files.ts';
import { fullImageName } from '../../../../../src/host/discovery/pods/image-program.ts';
import { versionOfImage } from '../../../../../src/host/discovery/pods/kept-program.ts';
import { etcdOfManifest, type PodEtcd } from '../../../../../src/host/discovery/pods/pod-etcd.ts';
import { podOfMounts } from '../../../../../src/host/discovery/pods/pod-process.ts';
import { otherEtcdManifests, parkedManifestsIn } from '../../../../../src/host/discovery/pods/static-pods.ts';
import { parseMountTable } from '../../../../../src/host/procfs/mount-table.ts';
import { podText, writeFiles } from '../../../../support/host/pod-files.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const DATA = { '/var/lib/etcd': '/data/etcd' };
const ETCD = podText(['etcd', '--data-dir=/var/lib/etcd'], DATA);

async function etcdOf(text: string): Promise<PodEtcd> {
  await using directory = await temporaryDirectory();
  await writeFiles(directory.path, { 'etcd.yaml': text });
  return await etcdOfManifest(join(directory.path, 'etcd.yaml'));
}

test('command, args, variables and mounts give the settings of etcd with the paths of the host', async () => {
  const container = {
    image: 'etcd:v3.5.1',
    command: ['/usr/local/bin/etcd', '--name', '$(NODE)-$$(NODE)'],
    args: ['--cert-file=/pki/own/server.crt', '--trusted-ca-file=/pki/ca.crt'],
    env: [
      { name: 'NODE', value: 'h1' },
      { name: 'ETCD_DATA_DIR', value: '/data/$(NODE)' },
    ],
    volumeMounts: [
      { name: 'disk', mountPath: '/data/', subPath: 'etcd' },
      { name: 'disk', mountPath: '/pki/own', subPathExpr: '$(NODE)' },
      { name: 'disk', mountPath: '/pki' },
    ],
  };
  const spec = { containers: [{ command: ['sleep'] }, container] };
  expect(
    await etcdOf(podText(['etcd'], {}, { ...spec, volumes: [{ name: 'disk', hostPath: { path: '/srv' } }] })),
  ).toMatchObject({
    settings: {
      name: 'h1-$(NODE)',
      dataDir: '/srv/etcd/h1',
      certFile: '/srv/h1/server.crt',
      trustedCaFile: '/srv/ca.crt',
    },
    contained: false,
    unknown: [],
    staticPod: { image: 'etcd:v3.5.1' },
  });
});

test('the etcd behind a shell, and the paths in its configuration file, are found', async () => {
  await using directory = await temporaryDirectory();
  await writeFiles(directory.path, { 'etcd.conf': 'name: m\ndata-dir: /var/lib/etcd/m\n' });
  const command = ['sh', '-c', 'exec etcd --config-file=/conf/etcd.conf'];
  expect(await etcdOf(podText(command, { ...DATA, '/conf': directory.path }))).toMatchObject({
    configFile: join(directory.path, 'etcd.conf'),
    settings: { name: 'm', dataDir: '/data/etcd/m' },
  });
});

test.each([
  [podText(['etcd', '--data-dir=/inside'], DATA), '/inside on no hostPath volume'],
  [podText(['etcd'], DATA), '/default.etcd on no hostPath volume'],
  [podText(['etcd', '--data-dir=/var/lib/etcd'], DATA, { hostNetwork: false }), 'hostNetwork'],
])('a pod with its own data or network stays a container (%#)', async (text, reason) => {
  expect(await etcdOf(text)).toMatchObject({ contained: true, unknown: [expect.stringContaining(reason)] });
});

test.each([
  ['kind: [', 'FILE_UNREADABLE'],
  ['kind: Service', 'FILE_UNREADABLE'],
  [podText(['etcd', 'grpc-proxy']), 'ETCD_NOT_FOUND'],
])('a manifest without a member of etcd is refused by name (%#)', async (text, code) => {
  await expect(etcdOf(text)).rejects.toMatchObject({
    code,
    message: expect.stringContaining('etcd.yaml') as string,
  });
});

test('a parked manifest is read, and every other file that starts etcd is listed', async () => {
  await using directory = await temporaryDirectory();
  const manifest = join(directory.path, 'etcd.yaml');
  await mkdir(manifest);
  await writeFiles(directory.path, {
    '.etcd.yaml.lifeboat-parked': ETCD,
    'etcd.yaml.bak': ETCD,
    old: ETCD,
    '.hidden': ETCD,
    'backup/etcd.yaml': ETCD,
    notes: '{',
    'api.yaml': podText(['kube-apiserver', '--etcd-servers=x']),
  });
  expect((await etcdOfManifest(manifest)).settings.dataDir).toBe('/data/etcd');
  expect(await parkedManifestsIn(directory.path)).toEqual([manifest]);
  expect(await otherEtcdManifests(manifest)).toEqual([`${manifest}.bak`, join(directory.path, 'old')]);
  expect(await findManifests(manifest)).toEqual([join(directory.path, 'api.yaml'), manifest]);
});

test('the needed files are those that kubeadm cannot make again, also where other files name them', async () => {
  await using directory = await temporaryDirectory();
  const needed = {
    'admission.yaml': 'plugins: [{path: limits.yaml}]',
    'limits.yaml': '',
    'audit.yaml': '',
    'enc.yaml': '',
    'hook.conf': 'users: [{user: {client-key: /k/hook.key}}]',
    'hook.key': '',
    'old.pub': '',
    'sa.pub': '',
    // The CA of the cluster is external.
    'ca.crt': '',
    'etcd/ca.crt': '',
    'etcd/ca.key': '',
  };
  const flags = [
    ...['--admission-control-config-file=/k/admission.yaml', '--audit-policy-file', '/k/audit.yaml'],
    ...['--encryption-provider-config=/k/enc.yaml', '--audit-webhook-config-file=/k/hook.conf'],
    ...[
      '--service-account-key-file=/k/old.pub',
      '--service-account-key-file=/k/sa.pub',
      '--client-ca-file=/k/ca.crt',
    ],
    ...['--tls-cert-file=/k/own.crt', '--audit-log-path=/k/audit.log', '--token-auth-file=/k/absent'],
  ];
  const volumes = { '/k': directory.path };
  await writeFiles(directory.path, {
    ...needed,
    'own.crt': '',
    'audit.log': '',
    'pods/.kube-apiserver.yaml.lifeboat-parked': podText(['kube-apiserver', ...flags], volumes),
    'pods/etcd.yaml': podText(
      ['etcd', '--trusted-ca-file=/k/etcd/ca.crt', '--cert-file=/k/own.crt'],
      volumes,
    ),
  });
  const found = await findNeededFiles(join(directory.path, 'pods/etcd.yaml'));
  expect(found.map(({ path }) => relative(directory.path, path))).toEqual(Object.keys(needed).sort());
});

test('the mounts of a process show its pod, and where the host has its files', () => {
  const line = (device: string, root: string, point: string): string =>
    `1 1 ${device} ${root} ${point} rw - ext4 x rw`;
  const host = parseMountTable(
    [line('8:1', '/', '/'), line('8:2', '/', '/var/lib/kubelet'), line('8:3', '/', '/my\\040disk')].join(
      '\n',
    ),
  );
  const podOf = (hosts: string): ReturnType<typeof podOfMounts> =>
    podOfMounts(
      parseMountTable(
        [line('0:9', '/', '/'), line('8:2', hosts, '/etc/hosts'), line('8:3', '/etcd', '/data')].join('\n'),
      ),
      host,
    );
  const pod = podOf('/pods/d4a1c8f65136f5cf9b56e98b3cf9505d/etc-hosts');
  expect([pod?.isStatic, pod?.toHost('/data/wal'), pod?.toHost('/tmp')]).toEqual([
    true,
    '/my disk/etcd/wal',
    undefined,
  ]);
  expect(podOf('/pods/0b5e0c5e-3a8c-4f57-9d0e-5f0a8a4f1c11/etc-hosts')?.isStatic).toBe(false);
  expect(podOf('/containers/d4a1c8f65136f5cf/hosts')).toBeUndefined();
});

test.each([
  ['registry.k8s.io/etcd:3.6.4-0', 'registry.k8s.io/etcd:3.6.4-0', '3.6.4'],
  ['host:5000/etcd:v3.5.9@sha256:ab', 'host:5000/etcd@sha256:ab', '3.5.9'],
  ['bitnami/etcd:3.5', 'docker.io/bitnami/etcd:3.5', undefined],
  ['etcd', 'docker.io/library/etcd:latest', undefined],
])('the image %s is %s in containerd, with the version %s', (image, name, version) => {
  expect([fullImageName(image), versionOfImage(image)]).toEqual([name, version]);
});

test.each([
  [
    { processes: [{ pid: 7, argv: ['/usr/local/bin/k3s server'] }] },
    /^k3s is not.*process 7.*k3s etcd-snapshot/,
  ],
  [{ directories: ['/var/lib/rancher/k3s'] }, /^k3s is not.*\/var\/lib\/rancher\/k3s/],
  [
    { processes: [{ pid: 7, argv: ['rke2', 'server'] }], directories: ['/etc/rancher/k3s'] },
    /^RKE2 is not.*rke2 etcd-snapshot/,
  ],
  [{ processes: [{ pid: 7, argv: ['kubelet', '--pod-manifest-path=/srv/r/agent/pod-manifests'] }] }, /^RKE2/],
  [{ osRelease: 'NAME="Talos"\nID=talos\n' }, /^Talos is not.*talosctl/],
  [{ processes: [{ pid: 7, argv: ['etcd', '--key-file=/system/secrets/etcd/server.key'] }] }, /^Talos/],
  [{ processes: [{ pid: 7, argv: ['/usr/local/bin/k0s', 'controller'] }] }, /^k0s .*`k0s backup/],
  [{ processes: [{ pid: 7, argv: ['/var/lib/k0s/bin/etcd', '--data-dir=/var/lib/k0s/etcd'] }] }, /^k0s/],
  [
    { processes: [{ pid: 7, argv: ['etcd', '--key-file=/etc/kubernetes/static-pod-certs/secrets/a.key'] }] },
    /^OpenShift .*cluster-backup.sh/,
  ],
  [{ directories: ['/etc/kubernetes/static-pod-resources/etcd-certs'] }, /^OpenShift/],
  [{ processes: [{ pid: 7, argv: ['less', '/var/lib/rancher/rke2/x'] }] }, /^none$/],
])('a distribution is named with what shows it (%#)', (traces, expected) => {
  const found = describeDistribution({ processes: [], directories: [], osRelease: 'ID=debian\n', ...traces });
  expect(found ?? 'none').toMatch(expected);
});

test('an added pod needs its manifest and its own files, but not those of the node', async () => {
  await using directory = await temporaryDirectory();
  const at = (name: string): string => join(directory.path, name);
  const volumes = {
    '/cfg': at('etc/haproxy'),
    '/data': at('data'),
    '/k': at('etc/kubernetes/admin.conf'),
    '/etc/hosts': '/etc/hosts',
  };
  const needed = {
    'data/key': '',
    'etc/haproxy/haproxy.cfg': '',
    'pods/haproxy.yaml': podText(['haproxy', '--key=/data/key'], volumes),
  };
  await writeFiles(directory.path, {
    ...needed,
    'data/state': '',
    'etc/kubernetes/admin.conf': '',
    'pods/etcd.yaml': ETCD,
  });
  expect((await findNeededFiles(at('pods/etcd.yaml'))).map(({ path }) => path)).toEqual(
    Object.keys(needed).map(at),
  );
});
