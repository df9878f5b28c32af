import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';

const SOURCES = new URL('../../src/', import.meta.url);

test('no two files export a type of the same name', async () => {
  const filesOfType = new Map<string, string[]>();
  for (const file of await readdir(SOURCES, { recursive: true })) {
    if (!file.endsWith('.ts') || file.includes('generated/')) continue;
    const text = await readFile(new URL(file, SOURCES), 'utf8');
    for (const [, name = ''] of text.matchAll(/^export (?:interface|type|class) (\w+)/gm))
      filesOfType.set(name, [...(filesOfType.get(name) ?? []), file]);
  }
  expect(filesOfType.size).toBeGreaterThan(100);
  expect([...filesOfType].filter(([, files]) => files.length > 1)).toEqual([]);
});
