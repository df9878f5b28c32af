import { expect, test } from 'vitest';
import { commandProblems, uncheckedSettings } from '../../../../../src/host/config/load/command-checks.ts';
import { configSchema } from '../../../../../src/host/config/sections/config-schema.ts';

const valid = configSchema.parse({
  agent: { name: 'host1' },
  etcd: {
    memberName: 'm1',
    endpoint: 'http://127.0.0.1:2379',
    peerUrls: ['http://10.0.0.1:2380'],
    dataDir: '/var/lib/etcd',
  },
  supervisor: { kind: 'process', command: ['/usr/bin/etcd', '--config-file', '/etc/etcd.yaml'] },
});
const MATCHING = {
  name: 'm1',
  'data-dir': '/var/lib/etcd/',
  'initial-advertise-peer-urls': 'http://10.0.0.1:2380',
};

function problemsWith(etcdFile: unknown): string[] {
  return commandProblems(valid, etcdFile).map(({ message }) => message);
}

test('accepts a matching etcd configuration file, and skips an unreadable one', () => {
  expect(problemsWith(MATCHING)).toEqual([]);
  expect(problemsWith(undefined)).toEqual([]);
});

test.each([
  [
    'another name',
    { ...MATCHING, name: 'm2' },
    'name in the --config-file must have the same value as etcd.memberName',
  ],
  [
    'another data directory',
    { ...MATCHING, 'data-dir': '/b' },
    'data-dir in the --config-file must have the same value as etcd.dataDir',
  ],
  [
    'a WAL directory that is not configured',
    { ...MATCHING, 'wal-dir': '/wal' },
    'wal-dir in the --config-file must have the same value as etcd.walDir',
  ],
  ['no name', { ...MATCHING, name: '' }, 'name is missing in the --config-file'],
])('rejects an etcd configuration file with %s', (_, file, message) => {
  expect(problemsWith(file)).toEqual([expect.stringContaining(message)]);
});

test('rejects an empty etcd configuration file for each key that etcd would replace with its default', () => {
  expect(problemsWith({})).toHaveLength(3);
});

test('reports settings that were not compared, with the reason', () => {
  const withCommand = (...command: string[]) => ({
    ...valid,
    supervisor: { ...valid.supervisor, command },
  });
  expect(uncheckedSettings(valid, MATCHING)).toBeUndefined();
  expect(uncheckedSettings(valid)).toBe('/etc/etcd.yaml is not readable');
  expect(uncheckedSettings(withCommand('/usr/local/bin/run-etcd', '--name=m1'))).toContain(
    'does not contain --data-dir, --initial-advertise-peer-urls',
  );
  expect(
    uncheckedSettings({ ...valid, supervisor: { ...valid.supervisor, kind: 'systemd' } as never }),
  ).toContain('unknown');
});
