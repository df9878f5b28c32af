import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';

const ROOT = new URL('../../', import.meta.url);
const { LAYERS, INNER_PARTS } = (await import(new URL('.dependency-cruiser.js', ROOT).href)) as Record<
  'LAYERS' | 'INNER_PARTS',
  Record<string, string[][]>
>;

async function foldersIn(path: string): Promise<string[]> {
  const entries = await readdir(new URL(path, ROOT), { withFileTypes: true });
  return entries
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
    .toSorted();
}

test('docs/architecture.md lists the folders in the order that is enforced', async () => {
  const page = await readFile(new URL('docs/architecture.md', ROOT), 'utf8');
  const listed = [...page.matchAll(/^\| `([a-z]+)\/` +\|/gm)].map(([, folder]) => folder);
  expect(listed).toEqual(Object.keys(LAYERS).toReversed());
});

test('every folder of src has a layer', async () => {
  expect(await foldersIn('src/')).toEqual(Object.keys(LAYERS).toSorted());
});

test.each(Object.entries({ ...LAYERS, ...INNER_PARTS }).filter(([, groups]) => groups.length > 0))(
  'every part of %s has a place in the order',
  async (folder, groups) => {
    expect(await foldersIn(`src/${folder}/`)).toEqual(groups.flat().toSorted());
  },
);

test.each(['unit', 'integration'])('test/%s has only folders that src has', async (project) => {
  expect(Object.keys(LAYERS)).toEqual(expect.arrayContaining(await foldersIn(`test/${project}/`)));
});

test('no folder has more than 30 files', async () => {
  const counts = new Map<string, number>();
  for (const top of ['src', 'test', 'tools']) {
    for (const entry of await readdir(new URL(top, ROOT), { recursive: true, withFileTypes: true })) {
      if (entry.isFile()) counts.set(entry.parentPath, (counts.get(entry.parentPath) ?? 0) + 1);
    }
  }
  expect(counts.size).toBeGreaterThan(20);
  expect([...counts].filter(([, count]) => count > 30)).toEqual([]);
});
