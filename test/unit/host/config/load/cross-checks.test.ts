import { expect, test } from 'vitest';
import { AgentError } from '../../../../../src/base/errors/agent-error.ts';
import { parseConfig } from '../../../../../src/host/config/load/load-config.ts';

const AGENT = { name: 'host1' };
const ETCD = {
  memberName: 'm1',
  endpoint: 'http://127.0.0.1:2379',
  peerUrls: ['http://10.0.0.1:2380'],
  dataDir: '/var/lib/etcd',
};
const SYSTEMD = { kind: 'systemd' };
const TLS = { caFile: '/c/ca.pem', certFile: '/c/cert.pem', keyFile: '/c/key.pem' };
const PEERS = [{ name: 'host2', url: 'ws://127.0.0.1:7401' }];
const REMOTE = [{ name: 'host2', url: 'wss://10.0.0.2:7400' }];

const process = (...flags: string[]): object => ({ kind: 'process', command: ['/usr/bin/etcd', ...flags] });

interface Sections {
  readonly agent?: object;
  readonly etcd?: object;
  readonly supervisor?: object;
  readonly mesh?: object;
  readonly monitoring?: object;
  readonly snapshots?: object;
}

test.each<[string, Sections]>([
  ['agents on loopback with a secret', { mesh: { peers: PEERS, secretFile: '/etc/secret' } }],
  ['agents that speak TLS', { mesh: { listen: '0.0.0.0:7400', peers: REMOTE, tls: TLS } }],
  ['an agent alone', { mesh: { listen: '[::1]:7400' } }],
  ['no monitoring', { monitoring: { enabled: false, listen: '127.0.0.1:7400' } }],
  ['monitoring on all addresses', { monitoring: { listen: '0.0.0.0:9100' } }],
  ['a WAL directory beside the member', { etcd: { ...ETCD, walDir: '/var/lib/etcd/wal' } }],
  [
    'a command with equivalent flags',
    {
      supervisor: process(
        '--data-dir=/var/lib//etcd/',
        '-name',
        'm1',
        '--initial-advertise-peer-urls=http://10.0.0.1:2380',
      ),
    },
  ],
  [
    'a command that sets the environment of etcd',
    { supervisor: { kind: 'process', command: ['/usr/bin/env', '-i', 'ETCD_NAME=m1', '/usr/bin/etcd'] } },
  ],
  [
    'different flags next to a configuration file, which etcd ignores',
    { supervisor: process('--config-file=/nowhere/etcd.yaml', '--name=m2') },
  ],
  ['a command without flags', { supervisor: process() }],
  [
    'a Unix socket whose name looks like an address, as on etcd 3.4',
    { etcd: { ...ETCD, endpoint: 'unix:///run/etcd/localhost:2379' } },
  ],
  [
    'a Unix socket with TLS',
    { etcd: { ...ETCD, endpoint: 'unixs:///run/etcd.sock', tls: { caFile: '/c/ca.pem' } } },
  ],
  [
    'an endpoint with TLS',
    { etcd: { ...ETCD, endpoint: 'https://localhost:2379', tls: { caFile: '/c/ca.pem' } } },
  ],
])('accepts %s', (_, sections) => {
  expect(problemsOf(sections)).toEqual([]);
});

test.each<[string, Sections, string]>([
  [
    'listening beyond loopback without TLS',
    { mesh: { listen: '0.0.0.0:7400', secretFile: '/s' } },
    'mesh.listen: must be a loopback address, because mesh.tls is not set',
  ],
  [
    'listening beyond loopback before the host has a key',
    { mesh: { listen: '0.0.0.0:7400' } },
    'mesh.listen: must be a loopback address, because this host has no key. If other hosts have agents, run `lifeboat invite --replace-key` on one of them',
  ],
  [
    'monitoring on the port of the mesh',
    { monitoring: { listen: '127.0.0.1:7400' } },
    'monitoring.listen: must use a different port than mesh.listen',
  ],
  ['peers without TLS and without a secret', { mesh: { peers: PEERS } }, 'mesh.secretFile: is missing'],
  [
    'a remote peer without TLS',
    { mesh: { peers: [{ name: 'host2', url: 'ws://10.0.0.2:7400' }], secretFile: '/s' } },
    'mesh.peers.0.url: must be ws:// with a loopback address',
  ],
  [
    'a wss peer without mesh.tls',
    { mesh: { peers: [{ name: 'host2', url: 'wss://127.0.0.1:7400' }], secretFile: '/s' } },
    'mesh.peers.0.url: must be ws:// with a loopback address',
  ],
  [
    'a ws peer with mesh.tls',
    { mesh: { peers: PEERS, tls: TLS } },
    'mesh.peers.0.url: must start with wss://',
  ],
  [
    'a secret and TLS',
    { mesh: { peers: REMOTE, tls: TLS, secretFile: '/s' } },
    'mesh.secretFile: has no effect',
  ],
  [
    'its own name in the list of peers',
    { mesh: { tls: TLS, peers: [{ name: 'host1', url: 'wss://h:7400' }] } },
    'mesh.peers.0.name: is the name of this agent',
  ],
  [
    'duplicate peer names',
    { mesh: { tls: TLS, peers: [...REMOTE, { name: 'host2', url: 'wss://h:7400' }] } },
    'mesh.peers.1.name: is used by another peer',
  ],
  [
    'duplicate peer URLs',
    { mesh: { tls: TLS, peers: [...REMOTE, { ...REMOTE[0], name: 'host3' }] } },
    'mesh.peers.1.url: is used by another peer',
  ],
  [
    'a command for another data directory',
    { supervisor: process('--data-dir', '/var/lib/other') },
    'supervisor.command: --data-dir must have the same value as etcd.dataDir',
  ],
  [
    'an environment for another data directory',
    {
      supervisor: {
        kind: 'process',
        command: ['/usr/bin/env', 'ETCD_DATA_DIR=/b', '/usr/bin/etcd', '--name=m1'],
      },
    },
    'supervisor.command: --data-dir must have the same value as etcd.dataDir',
  ],
  [
    'a command that repeats a flag, where the last one wins',
    { supervisor: process('--data-dir=/var/lib/etcd', '--data-dir=/b') },
    'supervisor.command: --data-dir must have the same value as etcd.dataDir',
  ],
  [
    'a command with a WAL directory that is not configured',
    { supervisor: process('--wal-dir=/wal') },
    'supervisor.command: --wal-dir must have the same value as etcd.walDir',
  ],
  [
    'a command for another member',
    { supervisor: process('--name=m2') },
    'supervisor.command: --name must have the same value as etcd.memberName',
  ],
  [
    'a command that advertises another URL',
    { supervisor: process('--initial-advertise-peer-urls=http://10.0.0.9:2380') },
    'supervisor.command: --initial-advertise-peer-urls must have the same value as etcd.peerUrls',
  ],
  [
    'one directory for data and WAL',
    { etcd: { ...ETCD, walDir: '/var/lib/etcd/' } },
    'etcd.walDir: must not overlap',
  ],
  [
    'the default WAL directory',
    { etcd: { ...ETCD, walDir: '/var/lib/etcd/member/wal' } },
    'etcd.walDir: must not overlap',
  ],
  [
    "a state directory inside etcd's",
    { agent: { ...AGENT, stateDir: '/var/lib/etcd/boat' } },
    'agent.stateDir: must not be inside',
  ],
  [
    "snapshots inside etcd's directory",
    { snapshots: { directory: '/var/lib/etcd/snapshots' } },
    'snapshots.directory: must not be inside',
  ],
  [
    'snapshots in the state directory itself',
    { snapshots: { directory: '/var/lib/etcd-lifeboat' } },
    'snapshots.directory: must not be agent.stateDir itself',
  ],
  [
    'a relative Unix socket',
    { etcd: { ...ETCD, endpoint: 'unix://etcd.sock' } },
    'etcd.endpoint: must be http://host:port',
  ],
  [
    'certificates for a Unix socket without TLS',
    { etcd: { ...ETCD, endpoint: 'unix:///run/etcd.sock', tls: { caFile: '/ca' } } },
    'etcd.tls: has no effect, because etcd.endpoint uses unix',
  ],
  ['https without a CA', { etcd: { ...ETCD, endpoint: 'https://h:2379' } }, 'etcd.tls: is missing'],
  ['http with a CA', { etcd: { ...ETCD, tls: { caFile: '/ca' } } }, 'etcd.tls: has no effect'],
  [
    'a certificate without its key',
    { etcd: { ...ETCD, endpoint: 'https://h:2379', tls: { caFile: '/ca', certFile: '/c' } } },
    'etcd.tls: must contain both certFile and keyFile',
  ],
  [
    'a command without an absolute path',
    { supervisor: { kind: 'process', command: ['etcd'] } },
    'supervisor.command.0: must be the absolute path of a program',
  ],
  [
    'a control socket with a path that is too long',
    { agent: { ...AGENT, controlSocket: `/run/${'x'.repeat(110)}` } },
    'agent.controlSocket: must be at most 107 bytes',
  ],
  [
    'restart delays that shrink',
    {
      supervisor: {
        kind: 'process',
        command: ['/usr/bin/etcd'],
        restartBackoff: { firstSeconds: 9, longestSeconds: 3 },
      },
    },
    'supervisor.restartBackoff.longestSeconds: must be at least firstSeconds',
  ],
  [
    'a path with ..',
    { etcd: { ...ETCD, dataDir: '/var/lib/../etcd' } },
    'etcd.dataDir: must not contain `.` or `..` as a path segment',
  ],
])('rejects %s', (_, sections, expected) => {
  const problems = problemsOf(sections);
  expect(problems).toHaveLength(1);
  expect(problems[0]).toContain(` ${expected}`);
});

test('an invalid section does not hide conflicts between other sections', () => {
  const problems = problemsOf({ snapshots: { keep: 0 }, mesh: { listen: '0.0.0.0:7400' } });
  expect(problems.map((line) => line.split(' ')[1])).toEqual(['snapshots.keep:', 'mesh.listen:']);
});

function problemsOf(sections: Sections): readonly string[] {
  try {
    parseConfig(JSON.stringify({ agent: AGENT, etcd: ETCD, supervisor: SYSTEMD, ...sections }), 'c.yaml');
  } catch (error) {
    if (!(error instanceof AgentError) || error.code !== 'CONFIG_INVALID') throw error;
    return error.message.split('\n');
  }
  return [];
}
