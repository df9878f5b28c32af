import { expect, test } from 'vitest';
import { parseConfig } from '../../../../../src/host/config/load/load-config.ts';

const RECIPIENT = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p';

function offsite(section: string) {
  const text = `
agent: {name: host1}
etcd:
  memberName: m1
  endpoint: http://127.0.0.1:2379
  peerUrls: ['http://10.0.0.1:2380']
  dataDir: /var/lib/etcd
supervisor: {kind: systemd}
snapshots: {offsite: ${section}}
`;
  return parseConfig(text, 'c.yaml').snapshots.offsite;
}

test('a bucket and recipients are enough', () => {
  expect(offsite(`{s3: {bucket: backups}, encryptTo: [${RECIPIENT}]}`)).toEqual({
    s3: { bucket: 'backups', pathStyle: false },
    encryptTo: [RECIPIENT],
    everyMinutes: 30,
    throttle: false,
    keep: { last: 12, hourly: 24, daily: 7, weekly: 4, monthly: 12 },
  });
  expect(offsite('{directory: {path: /mnt/copies}, encryptTo: none, keep: 5}')?.keep).toEqual({ last: 5 });
  expect(offsite('{directory: {path: /mnt/copies}, encryptTo: none}')).toMatchObject({ encryptTo: [] });
});

test.each([
  ['{s3: {bucket: backups}}', 'snapshots.offsite.encryptTo: is missing'],
  ['{encryptTo: none}', 'snapshots.offsite: must have either `s3` or `directory`'],
  [
    '{s3: {bucket: backups}, directory: {path: /mnt/copies}, encryptTo: none}',
    'snapshots.offsite: must have either `s3` or `directory`',
  ],
  [
    '{s3: {bucket: "s3://backups"}, encryptTo: none}',
    'snapshots.offsite.s3.bucket: must be the name of a bucket',
  ],
  ['{s3: {bucket: backups, prefix: /prod}, encryptTo: none}', 'snapshots.offsite.s3.prefix: must be names'],
  [
    '{s3: {bucket: backups}, encryptTo: [AGE-SECRET-KEY-1ABC]}',
    'snapshots.offsite.encryptTo.0: is a secret key',
  ],
  [
    '{s3: {bucket: backups}, encryptTo: nobody}',
    'snapshots.offsite.encryptTo: must be a list of public keys',
  ],
  ['{s3: {bucket: backups}, encryptTo: []}', 'snapshots.offsite.encryptTo: must have a recipient'],
])('%s is refused: %s', (section, message) => {
  expect(() => offsite(section)).toThrow(message);
});
