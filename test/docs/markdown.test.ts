import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import {
  headingAnchors,
  markdownFiles,
  npmScripts,
  readPage,
  relativeLinks,
  sourcePaths,
} from '../support/markdown.ts';

const MAX_COLUMNS = 100;
const ROOT = new URL('../../', import.meta.url);

const pages = await Promise.all(
  (await markdownFiles()).map(async (file) => ({ file, text: await readPage(file) })),
);

test('Markdown lines have at most 100 columns, except tables', () => {
  const tooLong = pages.flatMap(({ file, text }) =>
    text
      .split('\n')
      .map((line, index) => ({ line, place: `${file}:${index + 1}` }))
      .filter(({ line }) => line.length > MAX_COLUMNS && !/^\s*\|/.test(line)),
  );
  expect(pages.length).toBeGreaterThan(10);
  expect(tooLong).toEqual([]);
});

test('relative links in Markdown lead to existing files and headings', async () => {
  const links = pages.flatMap(({ file, text }) =>
    relativeLinks(file, text).map((link) => ({ ...link, from: file })),
  );
  const broken = await Promise.all(
    links.map(async ({ from, target, file, anchor }) => {
      if (!existsSync(new URL(file, ROOT))) return [`${from}: ${target}`];
      if (anchor === '' || headingAnchors(await readPage(file)).has(anchor)) return [];
      return [`${from}: ${target}`];
    }),
  );
  expect(links.length).toBeGreaterThan(50);
  expect(broken.flat()).toEqual([]);
});

test('source paths in Markdown exist', () => {
  const named = pages.flatMap(({ file, text }) => sourcePaths(text).map((path) => ({ file, path })));
  const missing = named.filter(({ path }) => !existsSync(new URL(path, ROOT)));
  expect(named.length).toBeGreaterThan(20);
  expect(missing).toEqual([]);
});

test('npm scripts in Markdown exist', () => {
  const { scripts } = JSON.parse(readFileSync(new URL('package.json', ROOT), 'utf8')) as {
    scripts: Record<string, string>;
  };
  const named = pages.flatMap(({ file, text }) => npmScripts(text).map((script) => ({ file, script })));
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter(({ script }) => !(script in scripts))).toEqual([]);
});
