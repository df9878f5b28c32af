import { describe, expect, test } from 'vitest';
import { settingsOf } from '../../../../../src/host/discovery/launch/etcd-settings.ts';
import {
  compareSettings,
  type ConfiguredEtcd,
  type RunningFacts,
} from '../../../../../src/host/discovery/mismatches/compare-settings.ts';

const CONFIGURED: ConfiguredEtcd = {
  memberName: 'm1',
  endpoint: 'http://127.0.0.1:2379',
  peerUrls: ['http://10.0.0.1:2380'],
  dataDir: '/var/lib/etcd',
};

function processWith(flags: readonly string[] = [], changes: Partial<RunningFacts['process']> = {}) {
  const argv = [
    ...['etcd', '--name=m1', '--data-dir=/var/lib/etcd', '--listen-client-urls=http://0.0.0.0:2379'],
    ...['--initial-advertise-peer-urls=http://10.0.0.1:2380', '--listen-peer-urls=http://10.0.0.1:2380'],
    ...flags,
  ];
  const settings = settingsOf({ argv, environment: {}, workingDirectory: '/' });
  return { process: { settings, unknown: [], contained: false, ...changes } };
}

describe('the data directory', () => {
  test('matches if etcd has files below it open, whatever its flags are', () => {
    const link = processWith(['--data-dir=/data/etcd']);
    expect(compareSettings(CONFIGURED, { ...link, usesDataDir: true })).toEqual([]);
  });

  test('differs if etcd has its files open elsewhere, also without readable flags', () => {
    expect(compareSettings(CONFIGURED, { usesDataDir: false })).toEqual([
      'etcd.dataDir is /var/lib/etcd, but etcd has no file below /var/lib/etcd/member open. If etcd runs in a container, set the path on the host',
    ]);
  });

  test('of an etcd in a container is compared by its open files only', () => {
    const contained = processWith(['--data-dir=/etcd-data', '--listen-client-urls=http://0.0.0.0:12379'], {
      contained: true,
    });
    expect(compareSettings(CONFIGURED, contained)).toEqual([]);
    expect(compareSettings(CONFIGURED, { ...contained, usesDataDir: false })).toHaveLength(1);
  });
});

describe('the WAL directory', () => {
  test('differs if it is configured, but etcd runs without one', () => {
    const facts = { ...processWith(), usesDataDir: true, usesWalDir: false };
    expect(compareSettings({ ...CONFIGURED, walDir: '/wal' }, facts)).toEqual([
      'etcd.walDir is /wal, but etcd uses none',
    ]);
  });

  test('is no second difference if the whole data directory differs', () => {
    expect(compareSettings(CONFIGURED, processWith(['--data-dir=/srv']))).toEqual([
      'etcd.dataDir is /var/lib/etcd, but etcd uses /srv',
    ]);
  });
});

describe('the peer URLs', () => {
  const listed = ['https://10.0.0.1:2380'];
  const withTls = processWith(['--listen-peer-urls=https://10.0.0.1:2380']);

  test('belong to another member if the data was copied from its host', () => {
    const copy = { listedPeerUrls: ['http://10.0.0.2:2380'], quorum: 'yes' as const, isCopy: true };
    expect(compareSettings(CONFIGURED, { ...processWith(), ...copy })).toEqual([
      'etcd runs on a copy of the data of the member with peer URL http://10.0.0.2:2380, but etcd.peerUrls is http://10.0.0.1:2380, which belongs to another member',
    ]);
  });

  test('of the member list count, not the flag that a member with data ignores', () => {
    const found = [
      'etcd.peerUrls is http://10.0.0.1:2380, but the member list of the cluster has https://10.0.0.1:2380',
    ];
    expect(compareSettings(CONFIGURED, { ...withTls, listedPeerUrls: listed })).toEqual(found);
    expect(compareSettings(CONFIGURED, { listedPeerUrls: listed, quorum: 'yes' })).toEqual(found);
    const corrected = { ...CONFIGURED, peerUrls: listed };
    expect(compareSettings(corrected, { ...withTls, listedPeerUrls: listed })).toEqual([]);
    expect(compareSettings(corrected, withTls)).toEqual([]);
  });

  test('can be new ones for a cluster without quorum, if etcd listens on them', () => {
    const moved = { ...processWith(), listedPeerUrls: ['http://10.9.9.9:2380'] };
    expect(compareSettings(CONFIGURED, moved)).toEqual([]);
    expect(compareSettings(CONFIGURED, { ...moved, quorum: 'yes' })).toHaveLength(1);
  });

  test.each([
    ['another port', 'http://10.0.0.1:2390'],
    ['another address', 'http://10.0.0.2:2380'],
  ])('differ if etcd listens on %s', (_, url) => {
    const running = processWith([`--listen-peer-urls=${url}`]);
    expect(compareSettings(CONFIGURED, { ...running, listedPeerUrls: [url] })).toHaveLength(1);
  });
});

describe('the endpoint', () => {
  test('matches if the member of this host answers there, for example behind a proxy', () => {
    const proxied = { ...CONFIGURED, endpoint: 'http://127.0.0.1:9999' };
    expect(compareSettings(proxied, { ...processWith(), endpointIsOwn: true })).toEqual([]);
    expect(compareSettings(proxied, processWith())).toHaveLength(1);
  });

  test('differs if another member answers there', () => {
    expect(compareSettings(CONFIGURED, { endpointIsOwn: false })).toHaveLength(1);
  });
});

test('a setting that could not be read is not a difference', () => {
  const settings = settingsOf({ argv: ['etcd'], environment: {}, workingDirectory: undefined });
  const process = { settings, unknown: ['environ (EACCES)'], contained: false };
  expect(compareSettings(CONFIGURED, { process })).toEqual([]);
  expect(compareSettings(CONFIGURED, {})).toEqual([]);
});
