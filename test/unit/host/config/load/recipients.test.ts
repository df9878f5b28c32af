import { expect, test } from 'vitest';
import { parseConfig } from '../../../../../src/host/config/load/load-config.ts';
import { makeRecipients } from '../../../../support/age-recipients.ts';

const { recipients } = await makeRecipients();
type Kind = keyof typeof recipients;
const MIXTURE =
  /^c\.yaml:5:\d+ snapshots\.offsite\.encryptTo: mixes post-quantum .* Keep only one of the two kinds/;

function read(kinds: readonly Kind[], checks: { toleratesMixture?: boolean } = {}) {
  const text = `
agent: {name: h1}
etcd: {memberName: m1, endpoint: 'http://127.0.0.1:2379', peerUrls: ['http://10.0.0.1:2380'], dataDir: /var/lib/etcd}
supervisor: {kind: systemd}
snapshots: {offsite: {s3: {bucket: backups}, encryptTo: [${kinds.map((kind) => recipients[kind]).join(', ')}]}}
`;
  const warnings: string[] = [];
  const config = parseConfig(text, 'c.yaml', {
    ...checks,
    onWarning: (warning) => void warnings.push(warning),
  });
  return { count: config.snapshots.offsite?.encryptTo.length, warnings };
}

test.each<[Kind, Kind]>([
  ['classic', 'tag'],
  ['hybridTag', 'hybrid'],
])('%s and %s recipients fit together', (...kinds) => {
  expect(read(kinds)).toEqual({ count: 2, warnings: [] });
});

test.each<[Kind, Kind]>([
  ['classic', 'hybridTag'],
  ['hybrid', 'tag'],
  ['tag', 'hybridTag'],
])('%s and %s recipients are always refused', (...kinds) => {
  expect(() => read(kinds)).toThrow(MIXTURE);
  expect(() => read(kinds, { toleratesMixture: true })).toThrow(MIXTURE);
});

test('the mixture that an earlier release accepted is refused, or tolerated with a warning', () => {
  expect(() => read(['hybrid', 'classic'])).toThrow(MIXTURE);
  expect(read(['hybrid', 'classic'], { toleratesMixture: true })).toEqual({
    count: 2,
    warnings: [expect.stringMatching(MIXTURE)],
  });
});

test('a repeated recipient is only a warning', () => {
  expect(read(['classic', 'tag', 'classic']).warnings).toEqual([
    expect.stringContaining('snapshots.offsite.encryptTo.2: repeats an earlier recipient'),
  ]);
});
