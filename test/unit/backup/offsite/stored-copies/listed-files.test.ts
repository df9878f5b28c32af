import { expect, test } from 'vitest';
import type { OffsiteCopy } from '../../../../../src/backup/offsite/store/offsite-copy.ts';
import {
  digestOfFiles,
  hasOlderFiles,
} from '../../../../../src/backup/offsite/stored-copies/listed-files.ts';
import type { IncludedFiles } from '../../../../../src/formats/snapshot/included-files.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const [EARLIER, STORED_AT, LATER] = ['2026-11-23T14:00:00Z', '2026-11-23T15:00:00Z', '2026-11-23T16:00:00Z'];
const manifest = sampleManifest({});

function included(agent: string, readAt: string, mode: number): IncludedFiles {
  const files = [{ path: '/ca.key', mode, uid: 0, gid: 0, sha256: manifest.sha256, content: '' }];
  return {
    version: 1,
    snapshotId: manifest.id,
    snapshotSha256: manifest.sha256,
    agent,
    readAt,
    files,
    problems: [],
  };
}

test.each([
  ['the same files, read later', included('h1', LATER, 0o600), false],
  ['changed files of the same host', included('h1', EARLIER, 0o644), true],
  ['later files of another host', included('h2', LATER, 0o644), true],
  ['earlier files of another host', included('h2', EARLIER, 0o644), false],
  ['no files', undefined, false],
])('whether unchanged data needs a new copy: %s', (_name, files, expected) => {
  const content = { sizeBytes: 1, sha256: manifest.sha256 };
  const stored = { ...content, encoding: ['gzip'] as ['gzip'] };
  const copy: OffsiteCopy = {
    manifest: { ...manifest, stored: { ...stored, by: 'h1', at: STORED_AT } },
    storedAtMs: 0,
    files: { content, stored, count: 1, fingerprint: digestOfFiles(included('h1', EARLIER, 0o600)) },
  };
  expect(hasOlderFiles(copy, files)).toBe(expected);
});
