import { expect, test } from 'vitest';
import { draftText } from '../../../../../src/host/config/draft/draft-text.ts';
import { parseConfig } from '../../../../../src/host/config/load/load-config.ts';
import { chooseEndpoint } from '../../../../../src/host/discovery/draft-config/choose-endpoint.ts';
import {
  draftConfig,
  type DraftContext,
} from '../../../../../src/host/discovery/draft-config/draft-config.ts';
import type { ServerCertificate } from '../../../../../src/host/discovery/draft-config/draft-tls.ts';
import { settingsOf } from '../../../../../src/host/discovery/launch/etcd-settings.ts';
import type { FoundEtcd } from '../../../../../src/host/discovery/member/find-etcd.ts';

function found(flags: readonly string[], changes: Partial<FoundEtcd> = {}): FoundEtcd {
  const launch = { argv: ['/usr/bin/etcd', ...flags], environment: {}, workingDirectory: '/var/lib/etcd' };
  return {
    pid: 7,
    unit: 'etcd.service',
    program: '/usr/bin/etcd',
    owner: 'etcd:etcd',
    contained: false,
    launch,
    configFile: undefined,
    settings: settingsOf(launch),
    found: [],
    unknown: [],
    ...changes,
  };
}

const ALONE: DraftContext = { members: undefined, hostName: 'box.example.org', certificate: undefined };

const THREE = [
  ...['--name', 'm1', '--initial-advertise-peer-urls', 'https://a.example.org:2380'],
  '--initial-cluster=m1=https://a.example.org:2380,m2=https://b.example.org:2380,m3=https://c.example.org:2380',
  ...['--listen-client-urls', 'https://10.0.0.1:2379,https://0.0.0.0:2379', '--client-cert-auth'],
  ...['--trusted-ca-file', '/pki/ca.crt', '--cert-file', '/pki/server.crt', '--key-file', '/pki/server.key'],
];

const CERTIFICATE: ServerCertificate = {
  dnsNames: ['a.example.org'],
  isForClients: true,
  isSelfSigned: false,
  isSignedByClientCa: true,
  covers: (host) => host === 'a.example.org',
};

const MESH_TLS = { caFile: '/pki/ca.pem', certFile: '/pki/a.pem', keyFile: '/pki/a-key.pem' };

test('without certificates for the agents, they learn their peers later', () => {
  const { mesh, open } = draftConfig(found(THREE), { ...ALONE, certificate: CERTIFICATE });
  expect(mesh).toEqual({ listen: '0.0.0.0:7400', peers: [] });
  expect(open.map(({ key }) => key)).toEqual(['etcd.tls.certFile']);
});

test('all hosts of a cluster derive the same names, and the draft is valid', () => {
  const draft = draftConfig(found(THREE), { ...ALONE, certificate: CERTIFICATE, meshTls: MESH_TLS });
  expect(draft.agent).toEqual({ name: 'a.example.org' });
  expect(draft.mesh.peers).toEqual([
    { name: 'b.example.org', url: 'wss://b.example.org:7400' },
    { name: 'c.example.org', url: 'wss://c.example.org:7400' },
  ]);
  const config = parseConfig(draftText(draft), 'draft');
  expect(config).toMatchObject({
    agent: { name: 'a.example.org' },
    etcd: {
      memberName: 'm1',
      endpoint: 'https://127.0.0.1:2379',
      peerUrls: ['https://a.example.org:2380'],
      dataDir: '/var/lib/etcd/m1.etcd',
      binary: '/usr/bin/etcd',
      owner: 'etcd:etcd',
      tls: { caFile: '/pki/ca.crt', certFile: '/pki/server.crt', serverName: 'a.example.org' },
    },
    supervisor: { kind: 'systemd', unit: 'etcd.service' },
    mesh: { listen: { host: '0.0.0.0', port: 7400 } },
    snapshots: { schedule: { cron: '*/30 * * * *' }, log: { windowHours: 24, maxSizeMiB: 2048 } },
  });
  expect(draft.open.map(({ key }) => key)).toEqual(['etcd.tls.certFile']);
});

test.each([
  ['https://127.0.0.1:2379', {}],
  ['https://0.0.0.0:2379', { serverName: '0.0.0.0' }],
  ['https://[::]:2379', { serverName: '::' }],
])('with --auto-tls on %s, the draft trusts the certificate that etcd creates', (url, name) => {
  const flags = ['--data-dir', '/d', '--listen-client-urls', url, '--auto-tls', '--client-cert-auth'];
  const { etcd, open } = draftConfig(found(flags), ALONE);
  expect(etcd.tls).toEqual({ caFile: '/d/fixtures/client/cert.pem', ...name });
  expect(open).toEqual([]);
});

test('hosts with an IP address get the names of their members', () => {
  const flags = ['--name', 'm1', '--initial-advertise-peer-urls=http://10.0.0.1:2380'];
  const cluster = '--initial-cluster=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380';
  const draft = draftConfig(found([...flags, cluster]), { ...ALONE, meshTls: MESH_TLS });
  expect(draft.agent.name).toBe('m1');
  expect(draft.mesh.peers).toEqual([{ name: 'm2', url: 'wss://10.0.0.2:7400' }]);
});

test('the current member list takes precedence over the initial cluster', () => {
  const members = [
    { name: 'm1', peerUrls: ['https://a.example.org:2380'] },
    { name: 'm4', peerUrls: ['https://d.example.org:2380'] },
  ];
  const { mesh } = draftConfig(found(THREE), { ...ALONE, members, meshTls: MESH_TLS });
  expect(mesh.peers).toEqual([{ name: 'd.example.org', url: 'wss://d.example.org:7400' }]);
});

test('a single member has the name of its host, and needs no certificate', () => {
  const draft = draftConfig(found([]), ALONE);
  expect(draft).toMatchObject({
    agent: { name: 'box.example.org' },
    mesh: { listen: '127.0.0.1:7400', peers: [] },
    open: [],
  });
  expect(draft.mesh.tls).toBeUndefined();
  expect(parseConfig(draftText(draft), 'draft').etcd.endpoint).toBe('http://localhost:2379');
});

test('an instance of a template unit uses the directories of its agent', () => {
  const draft = draftConfig(found([], { unit: 'etcd@b.service' }), ALONE);
  expect(draft.agent).toMatchObject({
    stateDir: '/var/lib/etcd-lifeboat-b',
    controlSocket: '/run/etcd-lifeboat-b/control.sock',
  });
});

test('without a unit, the supervisor remains open, and the check reports only that', () => {
  const draft = draftConfig(found(['--data-dir', '/d'], { unit: undefined }), ALONE);
  expect(draft.open.map(({ key }) => key)).toEqual(['supervisor']);
  expect(() => parseConfig(draftText(draft), 'draft')).toThrow(/^draft:\d+:\d+ supervisor: is missing$/);
});

test('the command of a process supervisor has the flags and the variables of etcd', () => {
  const launch = {
    argv: ['etcd', '--name', 'm1'],
    environment: { ETCD_DATA_DIR: 'data', ETCD_UNSUPPORTED_ARCH: 'arm', HOME: '/root' },
    workingDirectory: '/srv',
  };
  const etcd = found([], { launch, settings: settingsOf(launch) });
  const draft = draftConfig(etcd, { ...ALONE, supervisor: 'process' });
  expect(draft.supervisor).toEqual({
    kind: 'process',
    command: ['/usr/bin/etcd', '--name=m1', '--data-dir=/srv/data'],
  });
});

test.each([
  ['the CA is not known', { ...CERTIFICATE, isSignedByClientCa: false }, 'etcd.tls.caFile'],
  ['etcd’s certificate is not for clients', { ...CERTIFICATE, isForClients: false }, 'etcd.tls.certFile'],
  ['the certificate has no name', { ...CERTIFICATE, dnsNames: [] }, 'etcd.tls.serverName'],
  ['it cannot be read', undefined, 'etcd.tls.certFile'],
])('where %s, the draft says so', (_, certificate, key) => {
  const { open } = draftConfig(found(THREE), { ...ALONE, certificate });
  expect(open.map((entry) => entry.key)).toContain(key);
});

test.each([
  [['http://10.0.0.1:2379', 'http://127.0.0.1:2379'], 'http://127.0.0.1:2379'],
  [['https://0.0.0.0:2379'], 'https://127.0.0.1:2379'],
  [['http://[::]:2379'], 'http://[::1]:2379'],
  [['unix:///run/etcd.sock', 'http://10.0.0.1:2379'], 'http://10.0.0.1:2379'],
  [['unix:///run/etcd.sock'], 'unix:///run/etcd.sock'],
  [['unix://m1:0'], 'unix:///var/lib/m1:0'],
  [['unixs:///run/etcd.sock'], 'unixs:///run/etcd.sock'],
  [['tcp://m1:0'], undefined],
])('of %j the agent dials %s', (urls, url) => {
  expect(chooseEndpoint(urls, '/var/lib')?.url).toBe(url);
});

const GIB = 1024 ** 3;

function configOf(etcd: FoundEtcd, disk?: DraftContext['disk']) {
  const text = draftText(draftConfig(etcd, { ...ALONE, disk }));
  return { text, ...parseConfig(text, 'draft') };
}

const WEEK = { last: 24, hourly: 48, daily: 7 };
const DAYS = { last: 24, daily: 7 };
const DEFAULT = { last: 24 };

test.each([
  ['a small database', { databaseBytes: 20_000, freeBytes: 20 * GIB }, [], WEEK],
  ['a small database on a small disk', { databaseBytes: 20_000, freeBytes: 8 * GIB }, [], DAYS],
  [
    'a disk that etcd needs for its quota',
    { databaseBytes: 20_000, freeBytes: 8 * GIB },
    ['--quota-backend-bytes=8589934592'],
    DEFAULT,
  ],
  ['a large database', { databaseBytes: GIB, freeBytes: 100 * GIB }, [], DEFAULT],
  ['a large database on a large disk', { databaseBytes: GIB, freeBytes: 400 * GIB }, [], WEEK],
  ['a database above its quota', { databaseBytes: 4 * GIB, freeBytes: 200 * GIB }, [], DEFAULT],
  ['no database', { databaseBytes: undefined, freeBytes: 20 * GIB }, [], DEFAULT],
  ['no database on a large disk', { databaseBytes: undefined, freeBytes: 200 * GIB }, [], DAYS],
  [
    'no database and a small quota',
    { databaseBytes: undefined, freeBytes: 20 * GIB },
    ['--quota-backend-bytes=100000000'],
    WEEK,
  ],
  [
    'no database and no quota',
    { databaseBytes: undefined, freeBytes: 2000 * GIB },
    ['--quota-backend-bytes=-1'],
    WEEK,
  ],
])('the snapshots to keep with %s', (_what, sizes, flags, keep) => {
  const disk = { ...sizes, isSharedWithEtcd: true };
  expect(configOf(found(flags), disk).snapshots.keep).toEqual(keep);
});

test('etcd needs no room on another disk, and the file says why it keeps so many', () => {
  const disk = { databaseBytes: 20_000, freeBytes: 8 * GIB, isSharedWithEtcd: false };
  const { text, snapshots } = configOf(found(['--quota-backend-bytes=8589934592']), disk);
  expect(snapshots.keep).toEqual(DAYS);
  expect(text).toMatch(/# .* need up to 2\.1 GiB at 64\.0 MiB each .*\n {2}# They may use 4\.0 GiB/);
});

test('the default applies if the free space is unknown', () => {
  const { text, snapshots } = configOf(found([]));
  expect(snapshots.keep).toEqual(DEFAULT);
  expect(text).toContain('# The free space was unknown.');
});

test('each host runs its weekly test restore on another day', () => {
  const crons = ['a', 'b', 'c'].map((host, index) => {
    const own = [
      '--name',
      `m${index + 1}`,
      '--initial-advertise-peer-urls',
      `https://${host}.example.org:2380`,
    ];
    return draftConfig(found([...THREE, ...own]), ALONE).testRestore.cron;
  });
  expect(crons.map((cron) => /^[14]0 [1-4] \* \* (\d)$/.exec(cron)?.[1])).toEqual(['0', '1', '2']);
  expect(configOf(found([])).testRestore.schedule?.cron).toMatch(/ \* \* 0$/);
});

test.each([
  ['no etcd program', { program: undefined }, 100],
  ['no etcd program', { contained: true, program: undefined }, 100],
  ['the disk has no space', {}, 2],
])('a host that cannot run a test restore schedules none: %s', (why, changes, freeGib) => {
  const disk = { databaseBytes: GIB, freeBytes: freeGib * GIB, isSharedWithEtcd: true };
  const { text, testRestore } = configOf(found([], changes), disk);
  expect(testRestore.schedule).toBeUndefined();
  expect(text).toContain(`# No weekly test restore: ${why}`);
});
