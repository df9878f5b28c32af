import { expect, test } from 'vitest';
import {
  formatManifest,
  isSnapshotId,
  parseManifest,
} from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

test('formats and parses a manifest', () => {
  const manifest = sampleManifest({
    alarms: [{ memberId: '00000000000000ff', alarm: 'NOSPACE' }],
    keyCount: 7,
  });

  expect(parseManifest(formatManifest(manifest))).toEqual({ ok: true, manifest });
});

test.each([
  ['a cut file', '{"version": 1, "id"', 'is not JSON'],
  [
    'a newer version',
    JSON.stringify({ ...sampleManifest(), version: 2 }),
    '(format version 2): upgrade this host',
  ],
  ['a missing hash', JSON.stringify({ ...sampleManifest(), sha256: undefined }), 'sha256: '],
  ['an ID with a path', JSON.stringify({ ...sampleManifest(), id: '../../etc' }), 'id: '],
])('reports %s', (_what, text, named) => {
  const parsed = parseManifest(text);

  expect(parsed).toMatchObject({ ok: false, problem: expect.stringContaining(named) as string });
});

test.each([
  'incoming',
  '..',
  '20261123T143000Z-a-r1-0a1b2c.removing',
  '20261123T143000Z-a-r1-0a1b2c.partial',
  '20261123T143000Z-a/b-r1-0a1b2c',
  '',
])('rejects the snapshot ID %j', (text) => {
  expect(isSnapshotId(text)).toBe(false);
});
