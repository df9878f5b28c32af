import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { afterEach, expect, test, vi } from 'vitest';
import { bundlePage } from '../../../../packaging/bundle-page.ts';
import { readPageFiles } from '../../../../src/agent/http/page-files.ts';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
const MAX_PACKED_BYTES = 15_000;

afterEach(() => {
  vi.unstubAllGlobals();
});

test('the program contains the web page, with the types that browsers need, and it is small', async () => {
  const { files } = await bundlePage(ROOT);
  const packed = gzipSync(JSON.stringify(files));
  // As the bundler defines it.
  vi.stubGlobal('LIFEBOAT_PAGE', packed.toString('base64'));
  const read = readPageFiles();
  expect([...read].map(([path, { contentType }]) => [path, contentType])).toEqual([
    ['/', 'text/html; charset=utf-8'],
    ['/page.js', 'text/javascript; charset=utf-8'],
    ['/page.css', 'text/css; charset=utf-8'],
  ]);
  expect(read.get('/')?.body.toString()).toBe(files['/']);
  expect(packed.length).toBeLessThan(MAX_PACKED_BYTES);
});
