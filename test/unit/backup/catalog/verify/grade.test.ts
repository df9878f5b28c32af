import { expect, test } from 'vitest';
import { withVerification } from '../../../../../src/backup/catalog/verify/grade.ts';
import type { Grade } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const at = '2026-11-24T00:00:00.000Z';

test.each<[Grade, Grade, Grade]>([
  ['raw', 'hashed', 'hashed'],
  ['raw', 'raw', 'raw'],
  ['hashed', 'raw', 'hashed'],
  ['hashed', 'booted', 'booted'],
  ['booted', 'hashed', 'booted'],
  ['booted', 'failed', 'failed'],
  ['failed', 'raw', 'failed'],
  ['failed', 'hashed', 'failed'],
  ['failed', 'booted', 'booted'],
])('a %s snapshot after the verification %s is %s', (before, verification, after) => {
  expect(withVerification(sampleManifest({ grade: before }), { grade: verification, at }).grade).toBe(after);
});

test('a nightly check does not make the manifest grow', () => {
  let manifest = sampleManifest();
  for (let night = 1; night <= 20; night += 1) {
    manifest = withVerification(manifest, {
      grade: 'hashed',
      at: `2026-12-${String(night).padStart(2, '0')}T00:00:00Z`,
      by: 'again',
    });
  }

  expect(manifest.verifications.map((verification) => verification.at)).toEqual([
    '2026-11-23T14:30:01.000Z',
    '2026-12-20T00:00:00Z',
  ]);
});
