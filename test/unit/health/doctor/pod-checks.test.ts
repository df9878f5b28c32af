import { expect, test } from 'vitest';
import {
  checkFounding,
  checkNeededFiles,
  checkOtherManifests,
  checkParked,
} from '../../../../src/health/doctor/checks/pod.ts';
import { checkSettings } from '../../../../src/health/doctor/checks/settings.ts';
import { settingsOf } from '../../../../src/host/discovery/etcd-settings.ts';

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

test.each([
  [undefined, 'ab', 'ok'],
  ['00ab', 'ab', 'ok'],
  ['00ab', 'cd', 'warn'],
  ['00ab', undefined, 'skipped'],
])('an empty start that founds %s beside the cluster %s is: %s', (founded, present, status) => {
  expect(checkFounding({ manifest, founded, present }).status).toBe(status);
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
