import { describe, expect, test } from 'vitest';
import { clockOffset } from '../../../../src/health/assessment/members/clock-offset.ts';
import { checkBinary } from '../../../../src/health/doctor/checks/binary.ts';
import { checkCertificate, type CertificateFacts } from '../../../../src/health/doctor/checks/certificate.ts';
import { checkV2Keys } from '../../../../src/health/doctor/checks/database.ts';
import { checkClock } from '../../../../src/health/doctor/checks/peers.ts';
import { checkSettings } from '../../../../src/health/doctor/checks/settings.ts';
import { checkRetention, checkSpace, type SpaceFacts } from '../../../../src/health/doctor/checks/space.ts';
import { settingsOf } from '../../../../src/host/discovery/launch/etcd-settings.ts';
import { commandForBoot } from '../../../../src/host/discovery/systemd/start-at-boot.ts';

const NOW = Date.parse('2026-11-23T12:00:00Z');
const DAY = 86_400_000;
const GIB = 2 ** 30;

describe('a certificate', () => {
  const SOUND: CertificateFacts = {
    certFile: '/pki/h1.pem',
    keyFile: '/pki/h1-key.pem',
    caFile: '/pki/ca.pem',
    problems: [],
    validFromMs: NOW - DAY,
    validToMs: NOW + 400 * DAY,
    caValidToMs: NOW + 3000 * DAY,
    keyFits: true,
    keyMode: 0o100600,
    names: 'DNS:h1.example.org',
    isNamed: true,
    uses: ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'],
    chains: true,
  };
  const check = (changes: Partial<CertificateFacts>) =>
    checkCertificate(
      { ...SOUND, ...changes },
      {
        id: 'mesh.certificate',
        name: 'h1.example.org',
        uses: ['server', 'client'],
        chain: true,
        nowMs: NOW,
      },
    );

  test('that is valid passes, with its expiry date', () => {
    expect(check({})).toMatchObject({ status: 'ok', found: expect.stringContaining('400 days') as string });
  });

  test.each<[string, Partial<CertificateFacts>, 'warn' | 'fail', string]>([
    ['cannot be read', { problems: ['ENOENT: /pki/h1.pem'] }, 'fail', 'ENOENT'],
    ['has another name', { isNamed: false, names: 'DNS:h2' }, 'fail', 'alternative names are DNS:h2'],
    ['is for servers only', { uses: ['1.3.6.1.5.5.7.3.1'] }, 'fail', 'not valid for clients'],
    ['is of another CA', { chains: false }, 'fail', 'not signed by a CA in /pki/ca.pem'],
    ['has another key', { keyFits: false }, 'fail', 'not the key'],
    ['expired', { validToMs: NOW }, 'fail', 'expired on 2026-11-23'],
    ['expires soon', { validToMs: NOW + 29 * DAY }, 'warn', '29 days'],
    ['begins tomorrow', { validFromMs: NOW + DAY }, 'fail', 'not valid before 2026-11-24'],
    ['has a CA that expired', { caValidToMs: NOW - DAY }, 'fail', '/pki/ca.pem expired'],
    ['has a key that everyone can read', { keyMode: 0o100644 }, 'warn', 'mode 0644'],
  ])('that %s is reported', (_, changes, status, found) => {
    expect(check(changes)).toMatchObject({
      status,
      found: expect.stringContaining(found) as string,
      hint: expect.stringMatching(/\S/) as string,
    });
  });

  test('with two problems has both reported', () => {
    const { found } = check({ keyFits: false, chains: false });
    expect(found).toMatch(/not the key.*; .*not signed/);
  });

  test('without an extended key usage is valid for every use', () => {
    const { uses: _uses, ...anything } = SOUND;
    expect(
      checkCertificate(anything, { id: 'etcd.certificate', uses: ['client'], chain: false, nowMs: NOW })
        .status,
    ).toBe('ok');
  });
});

describe('space', () => {
  const ROOMY: SpaceFacts = {
    dataDir: '/data',
    dataFreeBytes: 10 * GIB,
    snapshotDirectory: '/snapshots',
    snapshotFreeBytes: 10 * GIB,
    shared: false,
    databaseBytes: GIB,
  };

  test.each<[string, Partial<SpaceFacts>, string]>([
    ['there is plenty', {}, 'ok'],
    ['the data would just fit', { dataFreeBytes: 1.5 * GIB }, 'warn'],
    ['the data would not fit', { dataFreeBytes: GIB }, 'fail'],
    ['the snapshot would not fit', { snapshotFreeBytes: GIB - 1 }, 'fail'],
    ['both share a disk that one would fill', { shared: true, dataFreeBytes: 2 * GIB }, 'fail'],
    ['the log has a disk that is full', { walDir: '/wal', walFreeBytes: 1 }, 'fail'],
  ])('is checked: %s', (_, changes, status) => {
    expect(checkSpace({ ...ROOMY, ...changes }, 160 * 2 ** 20).status).toBe(status);
  });
});

describe('the space for snapshots', () => {
  const facts = {
    directory: '/snapshots',
    keep: 4,
    databaseBytes: GIB,
    storedBytes: 2 * GIB,
    reservedBytes: GIB,
  };
  test.each([
    ['all of them', 4 * GIB, 'ok', undefined],
    ['fewer of them', 3 * GIB, 'warn', 'Keep 3 snapshots or fewer (`snapshots.keep`)'],
    ['no new one', 0, 'fail', 'Free space on this disk'],
  ])('is enough for %s', (_, freeBytes, status, hint) => {
    const check = checkRetention({ ...facts, freeBytes });
    expect(check.status).toBe(status);
    expect(check.hint ?? '').toContain(hint ?? '');
  });
});

describe('the database', () => {
  const access = { endpoint: 'https://h1:2379', tls: { caFile: '/ca', certFile: '/c', keyFile: '/k' } };

  test('has keys that no snapshot contains', () => {
    expect(checkV2Keys(false, access).status).toBe('ok');
    expect(checkV2Keys(true, access).hint).toContain(
      "`curl --cacert /ca --cert /c --key /k 'https://h1:2379/v2/keys/?recursive=true' > v2-keys.json`",
    );
  });
});

describe('the start at boot', () => {
  const enable = 'systemctl enable etcd.service';
  test.each([
    ['enabled', ['multi-user.target'], undefined],
    ['enabled-runtime', ['multi-user.target'], enable],
    ['disabled', [], enable],
    ['disabled', ['kubernetes.service'], undefined],
    ['linked', [], enable],
    ['static', [], 'systemctl add-wants multi-user.target etcd.service'],
    ['masked', [], `systemctl unmask etcd.service && ${enable}`],
    ['generated', [], undefined],
    ['', [], undefined],
  ])('of a unit that is %s and started by %j', (fileState, startedBy, command) => {
    expect(commandForBoot('etcd.service', { fileState, startedBy })).toBe(command);
  });
});

describe('the etcd program', () => {
  test('warns about an etcd that was upgraded but not restarted', () => {
    expect(checkBinary({ version: '3.5.1' }, '3.4.23').status).toBe('warn');
    expect(checkBinary({ version: '3.5.1' }, '3.5.1').status).toBe('ok');
    expect(checkBinary({ version: '3.7.99' }, undefined).status).toBe('ok');
    expect(checkBinary({ version: '3.8.0' }, undefined).status).toBe('warn');
    expect(checkBinary({ version: undefined }, '3.5.1').status).toBe('warn');
    expect(checkBinary({ version: undefined, problem: 'it cannot be run' }, '3.5.1').status).toBe('fail');
  });
});

describe('clocks', () => {
  test('uses the sample with the shortest round trip', () => {
    const samples = [
      { sentAtMs: 0, peerTimeMs: 5000, receivedAtMs: 4000 },
      { sentAtMs: 10_000, peerTimeMs: 10_105, receivedAtMs: 10_010 },
    ];
    expect(clockOffset(samples)).toEqual({ offsetMs: 100, errorMs: 5 });
  });

  test.each([
    ['in step', 10, 'ok'],
    ['two seconds ahead', 2005, 'warn'],
    ['two seconds behind', -1995, 'warn'],
  ])('%s', (_, peerTimeMs, status) => {
    expect(checkClock('h2', [{ sentAtMs: 0, peerTimeMs, receivedAtMs: 10 }])).toMatchObject({
      status,
      subject: 'h2',
    });
  });

  test('ignores an offset that a slow link can explain', () => {
    expect(checkClock('h2', [{ sentAtMs: 0, peerTimeMs: 5500, receivedAtMs: 6000 }]).status).toBe('ok');
  });
});

describe('settings', () => {
  const ETCD = {
    memberName: 'm1',
    endpoint: 'https://127.0.0.1:2379',
    peerUrls: ['https://a:2380'],
    dataDir: '/var/lib/etcd',
    requestTimeoutSeconds: 5,
  };
  const running = (...flags: string[]) => ({
    pid: 7,
    contained: false,
    unknown: [],
    settings: settingsOf({
      argv: [
        ...['etcd', '--name=m1', '--data-dir=/var/lib/etcd', '--initial-advertise-peer-urls=https://a:2380'],
        ...['--listen-client-urls=https://0.0.0.0:2379', ...flags],
      ],
      environment: {},
      workingDirectory: '/',
    }),
  });

  test('that match the process pass', () => {
    expect(checkSettings(ETCD, running()).status).toBe('ok');
    expect(checkSettings(ETCD, running('--wal-dir=/var/lib/etcd/member/wal')).status).toBe('ok');
  });

  test.each([
    ['another name', '--name=m2', 'etcd.memberName is m1, but etcd uses m2'],
    ['another directory', '--data-dir=/srv', 'etcd.dataDir is /var/lib/etcd, but etcd uses /srv'],
    ['a log of its own', '--wal-dir=/wal', 'etcd.walDir is not set, but etcd uses /wal'],
    ['another peer URL', '--initial-advertise-peer-urls=https://b:2380', 'etcd uses https://b:2380'],
    ['another port', '--listen-client-urls=https://0.0.0.0:4001', 'etcd listens on https://0.0.0.0:4001'],
    ['no TLS', '--listen-client-urls=http://0.0.0.0:2379', 'etcd listens on http://0.0.0.0:2379'],
  ])('of a process with %s are refused', (_, flag, found) => {
    expect(checkSettings(ETCD, running(flag))).toMatchObject({
      status: 'fail',
      found: expect.stringContaining(found) as string,
    });
  });

  test('that cannot be read completely cause a warning', () => {
    expect(checkSettings(ETCD, { ...running(), unknown: ['environ (EACCES)'] }).status).toBe('warn');
  });
});
