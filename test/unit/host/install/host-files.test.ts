import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { hostFiles, writableRoots, type HostNeeds } from '../../../../src/host/install/host-files.ts';

const SYSTEMD = new URL('../../../../systemd/', import.meta.url);
const templates = new Map(
  readdirSync(SYSTEMD).map((name) => [name, readFileSync(new URL(name, SYSTEMD), 'utf8')]),
);
const DEBIAN: HostNeeds = {
  etcdUnit: 'etcd.service',
  agentUnit: 'lifeboat.service',
  user: 'etcd',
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
