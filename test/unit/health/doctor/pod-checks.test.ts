import { expect, test } from 'vitest';
import {
  checkFounding,
  checkNeededFiles,
  checkOtherManifests,
  checkParked,
  checkUpgradeCopies,
} from '../../../../src/health/doctor/checks/pod.ts';
import { checkSettings } from '../../../../src/health/doctor/checks/settings.ts';
import { settingsOf } from '../../../../src/host/discovery/launch/etcd-settings.ts';

const manifest = '/pods/etcd.yaml';

test('a second manifest fails, with the command that moves it', () => {
  expect(checkOtherManifests(manifest, []).status).toBe('ok');
  expect(checkOtherManifests(manifest, ['/pods/etcd copy'])).toMatchObject({
    status: 'fail',
    hint: expect.stringContaining("`mv --backup=numbered '/pods/etcd copy' /root/`") as string,
  });
});

test('a parked manifest fails only without a hold', () => {
  const checks = [checkParked([], false), checkParked([manifest], true), checkParked([manifest], false)];
  expect(checks.map(({ status }) => status)).toEqual(['ok', 'skipped', 'fail']);
});

test('a node without the check before the kubelet gets a warning', () => {
  expect([true, false].map((isInstalled) => checkFounding('/a.conf', isInstalled).status)).toEqual([
    'ok',
    'warn',
  ]);
});

test('set-aside data is named with its size before an upgrade, and is a warning if it does not fit', () => {
  const one = {
    path: '/d/member.before-x',
    operation: 'x',
    kind: 'before',
    sizeBytes: 3 << 20,
    sinceMs: 0,
  } as const;
  const facts = { setAside: [one, one], copied: [], backupDir: '/k/tmp', freeBytes: 1 << 30 };
  const { status, found, hint } = checkUpgradeCopies(facts);
  expect(`${status} ${found} ${hint}`).toMatch(/^ok .* 6(\.0)? MiB .* run `lifeboat restore clean x` before/);
  expect(checkUpgradeCopies({ ...facts, freeBytes: 1 << 20 }).status).toBe('warn');
  expect(checkUpgradeCopies({ ...facts, setAside: [], copied: [one] }).hint).toContain(`rm -r ${one.path}`);
});

test('a needed file counts as included by its path or by a directory above it', () => {
  const needed = ['/k/pki/ca.key', '/k/sa.key', '/k/pki2/enc.yaml'].map((path) => ({ path, namedBy: '--x' }));
  expect(checkNeededFiles(needed, ['/k']).status).toBe('ok');
  expect(checkNeededFiles(needed, ['/k/pki', '/k/sa.key'])).toMatchObject({
    status: 'warn',
    hint: expect.stringMatching(/^Add \/k\/pki2\/enc.yaml to/) as string,
  });
});

test('a container causes no lasting warning, and root is not told to become root', () => {
  const settings = settingsOf({ argv: ['etcd'], environment: {}, workingDirectory: '/' });
  const etcd = {
    memberName: 'default',
    endpoint: 'http://localhost:2379',
    peerUrls: settings.peerUrls,
    dataDir: '/default.etcd',
  };
  const found = { pid: 7, settings, unknown: ['something'], contained: false };
  expect(checkSettings(etcd, { ...found, contained: true }).status).toBe('ok');
  expect(checkSettings(etcd, found, {}, false).hint).toContain('as root');
  expect(checkSettings(etcd, found, {}, true).hint).toMatch(/^Compare/);
});
