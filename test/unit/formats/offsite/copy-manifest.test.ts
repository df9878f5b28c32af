import { expect, test } from 'vitest';
import {
  formatCopyManifest,
  parseCopyManifest,
  textToSign,
  type CopyManifest,
} from '../../../../src/formats/offsite/copy-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const COPY: CopyManifest = {
  ...sampleManifest(),
  stored: {
    sizeBytes: 10,
    sha256: 'a'.repeat(64),
    encoding: ['zstd', 'age'],
    by: 'h1',
    at: '2026-12-01T10:00:00.000Z',
  },
};

test('a manifest of a copy returns unchanged', () => {
  expect(parseCopyManifest(formatCopyManifest(COPY))).toEqual({ ok: true, manifest: COPY });
});

test.each([
  ['encoding', ['age', 'zstd']],
  ['encoding', []],
  ['by', '../h1'],
  ['sizeBytes', -1],
])('refuses a manifest with the %s %j', (field, value) => {
  const text = JSON.stringify({ ...COPY, stored: { ...COPY.stored, [field]: value } });
  expect(parseCopyManifest(text)).toMatchObject({
    ok: false,
    problem: expect.stringContaining('stored') as string,
  });
});

test('the signature covers every other field, in any order', () => {
  const signature = { method: 'secret', value: 'AAAA' } as const;
  const { stored, ...snapshot } = COPY;
  const text = textToSign(COPY);
  expect(textToSign({ signature, stored, ...snapshot })).toBe(text);
  expect(textToSign({ ...COPY, revision: 43 })).not.toBe(text);
  expect(textToSign({ ...COPY, stored: { ...stored, by: 'h2' } })).not.toBe(text);
});

test('refuses what is no signature', () => {
  for (const signature of [{}, { method: 'none' }, { method: 'certificate', value: 'AAAA' }]) {
    expect(parseCopyManifest(JSON.stringify({ ...COPY, signature }))).toMatchObject({ ok: false });
  }
});
