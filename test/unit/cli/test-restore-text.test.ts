import { expect, test } from 'vitest';
import { testRestoreText } from '../../../src/cli/snapshot/manage/test-restore.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import type { TestRestoreResult } from '../../../src/formats/snapshot/snapshot-results.ts';
import { sampleManifest } from '../../support/control-samples.ts';

const result: TestRestoreResult = {
  manifest: sampleManifest({ grade: 'booted' }),
  etcdVersion: '3.6.16',
  readFrom: 'etcd',
  durationMs: 4200,
  served: { revision: 1234, keyCount: 1200, hash: 99 },
};

test('a passed test restore shows the snapshot, the etcd version and the data', () => {
  expect(testRestoreText(result, plain).join('\n')).toMatchInlineSnapshot(`
    "passed  20261123T143000Z-h1-r1234-abc123
      etcd      3.6.16
      revision  1,234
      keys      1,200, read from etcd
      hashkv    99
      size      25.0 MiB
      took      4.2 s"
  `);
});

test('reports when the data was read from the file because of authentication', () => {
  const text = testRestoreText({ ...result, readFrom: 'file' }, plain).join('\n');
  expect(text).toContain('1,200, read from the database file, because authentication is enabled');
});

test('shows warnings below the facts', () => {
  const text = testRestoreText({ ...result, warnings: ['the login does not work'] }, plain);
  expect(text.at(-1)).toBe('  ! the login does not work');
});
