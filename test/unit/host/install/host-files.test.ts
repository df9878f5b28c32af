import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { abilitiesOf } from '../../../../src/host/install/host-abilities.ts';
import { hostFiles, writableRoots, type HostNeeds } from '../../../../src/host/install/host-files.ts';

const SYSTEMD = new URL('../../../../systemd/', import.meta.url);
const templates = new Map(
  readdirSync(SYSTEMD).map((name) => [name, readFileSync(new URL(name, SYSTEMD), 'utf8')]),
);
const DEBIAN: HostNeeds = {
  etcdUnit: 'etcd.service',
  agentUnit: 'lifeboat.service',
  user: 'etcd',
  isRootByChoice: false,
  hasPolkitRules: true,
  hasReliableNotify: true,
  controlSocket: '/run/etcd-lifeboat/control.sock',
  existing: [],
  directories: ['/var/lib/etcd/default'],
};

/** The files by path, without comments. */
function filesFor(changes: Partial<HostNeeds>): Record<string, string> {
  return Object.fromEntries(
    hostFiles({ ...DEBIAN, ...changes }, templates).map(({ path, content }) => {
      const text = 'text' in content ? content.text : '';
      return [path, text.replaceAll(/^(#|\/\/).*\n/gm, '')];
    }),
  );
}

test("the packaged files are enough for Debian's etcd", () => {
  expect(filesFor({})).toEqual({});
  expect(filesFor({ etcdUnit: 'etcd@a.service', agentUnit: 'lifeboat@a.service' })).toEqual({});
});

test('without a unit of etcd, the agent needs only its own settings', () => {
  expect(filesFor({ etcdUnit: undefined, user: 'keeper' })).toEqual({
    '/etc/systemd/system/lifeboat.service.d/50-lifeboat-init.conf': '[Service]\nUser=keeper\n',
  });
});

test('other data and log directories become writable', () => {
  const directories = ['/var/lib/etcd/default', '/data/etcd', '/srv/100% "new"/wal', '/var/lib/etcd2'];
  expect(filesFor({ directories })).toEqual({
    '/etc/systemd/system/lifeboat.service.d/50-lifeboat-init.conf':
      '[Service]\nReadWritePaths=-/data/etcd "-/srv/100%% \\"new\\"/wal" -/var/lib/etcd2\n',
  });
  expect(writableRoots(directories)).toEqual(['/var/lib/etcd', ...directories.slice(1)]);
});

test('beside an etcd of root, the agent is root and needs no polkit rule', () => {
  const files = filesFor({ user: 'root' });
  expect(Object.keys(files)).toEqual(['/etc/systemd/system/lifeboat.service.d/50-lifeboat-init.conf']);
  expect(Object.values(files)[0]).toMatch(/^User=root\nCapabilityBoundingSet=CAP_CHOWN /m);
});

test('another unit gets the drop-in that blocks its start, and a rule for its user', () => {
  const files = filesFor({ user: 'keeper', etcdUnit: 'kv-store.service' });
  expect(files['/etc/systemd/system/lifeboat.service.d/50-lifeboat-init.conf']).toBe(
    '[Service]\nUser=keeper\n',
  );
  expect(files['/etc/systemd/system/kv-store.service.d/50-lifeboat-hold.conf']).toContain(
    'ConditionPathExists=|!/var/lib/etcd-lifeboat/hold\n',
  );
  const rule = files['/etc/polkit-1/rules.d/50-lifeboat-kv-store.rules'];
  expect(rule).toContain('subject.user === "keeper"');
  expect(rule).toContain('action.lookup("unit") === "kv-store.service"');
});

test('an instance of another template gets the drop-in of the template', () => {
  const files = filesFor({ etcdUnit: 'kv@a.service', agentUnit: 'lifeboat@a.service' });
  expect(files['/etc/systemd/system/kv@.service.d/50-lifeboat-hold.conf']).toContain(
    'ConditionPathExists=|!/var/lib/etcd-lifeboat-%i/hold\n',
  );
});

const DROP_IN = '/etc/systemd/system/lifeboat.service.d/50-lifeboat-init.conf';

test.each([
  [
    'Debian 11',
    'pkaction version 0.105',
    'systemd 247 (247.3-7+deb11u5)',
    { hasPolkitRules: false, hasReliableNotify: true },
  ],
  [
    'Ubuntu 20.04',
    'pkaction version 0.105',
    'systemd 245 (245.4-4ubuntu3)',
    { hasPolkitRules: false, hasReliableNotify: false },
  ],
  [
    'RHEL 8',
    'pkaction version 0.115',
    'systemd 239 (239-82.el8)',
    { hasPolkitRules: true, hasReliableNotify: false },
  ],
  [
    'Debian 12',
    'pkaction version 122',
    'systemd 252 (252.39-1~deb12u1)',
    { hasPolkitRules: true, hasReliableNotify: true },
  ],
  ['a host without polkit', '', 'systemd 246', { hasPolkitRules: false, hasReliableNotify: true }],
])('the abilities of %s are found', (_host, pkaction, systemctl, abilities) => {
  expect(abilitiesOf({ pkaction, systemctl })).toEqual(abilities);
});

test('without rules of polkit, a helper for this unit and user replaces the rule', () => {
  const needs = { user: 'keeper', etcdUnit: 'etcd@a.service', agentUnit: 'lifeboat@a.service' };
  const files = filesFor({ ...needs, hasPolkitRules: false });
  const helper = '/etc/systemd/system/lifeboat-control-etcd-at-a';
  expect(Object.keys(files).slice(1)).toEqual([`${helper}.socket`, `${helper}@.service`]);
  expect(Object.values(files)[0]).toContain('Wants=lifeboat-control-etcd-at-a.socket\n');
  expect(files[`${helper}.socket`]).toContain('SocketUser=keeper\nSocketMode=0600\n');
  expect(files[`${helper}@.service`]).toContain("' etcd@a.service\n");
  expect(filesFor({ ...needs, existing: Object.keys(files) })).toEqual(files);
});

test('root needs no helper', () => {
  expect(Object.keys(filesFor({ user: 'root', hasPolkitRules: false }))).toEqual([DROP_IN]);
  expect(Object.keys(filesFor({ isRootByChoice: true, hasPolkitRules: false }))).toEqual([DROP_IN]);
});

test('on an old systemd, also an agent of root has no watchdog, and an upgrade brings it back', () => {
  expect(filesFor({ user: 'root', hasReliableNotify: false })[DROP_IN]).toContain('WatchdogSec=0\n');
  expect(filesFor({ existing: [DROP_IN] })).toEqual({ [DROP_IN]: '' });
});

test('beside a static pod, the agent is root, and a data directory that is made anew stays writable', () => {
  const directories = ['/var/lib/etcd', '/home/wal', '/etc/kubernetes/manifests'];
  const kubelet = { unit: 'kubelet.service', lifeboat: ['/opt/100%/lifeboat'] };
  const files = filesFor({ etcdUnit: undefined, user: 'root', kubelet, directories });
  expect(Object.values(files).map((text) => text.trimEnd().split('\n'))).toEqual([
    [
      '[Service]',
      'User=root',
      expect.stringMatching(/^CapabilityBoundingSet=.* CAP_SYS_PTRACE CAP_KILL CAP_SYS_ADMIN$/),
      'SystemCallFilter=@mount',
      'ProtectSystem=full',
      'ProtectHome=no',
      'ReadOnlyPaths=-/root -/run/user',
      'ReadWritePaths=',
      'ReadWritePaths=-/etc/kubernetes',
    ],
    ['[Service]', 'ExecStartPre=-/usr/bin/timeout -s KILL 30 "/opt/100%%/lifeboat" member check-data'],
  ]);
});

test.each([
  ['/var/lib/docker/volumes/etcd/_data', 'ProtectHome=read-only\nReadWritePaths=\n'],
  ['/root/milvus/volumes/etcd', 'ProtectHome=no\nReadOnlyPaths=-/home -/run/user\nReadWritePaths=\n'],
  ['/usr/local/milvus/volumes/etcd', 'ProtectHome=read-only\nReadWritePaths=\nReadWritePaths=-/usr/local\n'],
])('beside a container with its data in %s, only that part of the host is opened', (path, settings) => {
  const files = filesFor({ etcdUnit: undefined, engineSocket: 'docker.socket', directories: [path] });
  expect(files[DROP_IN]?.split('ProtectSystem=full\n')[1]).toBe(settings);
});
