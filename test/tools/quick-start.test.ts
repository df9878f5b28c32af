import { execa } from 'execa';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const QUICK_START = join(import.meta.dirname, '..', 'support', 'quick-node', 'quick-start.cjs');

test('after a new build of the same length, the tests do not run the compiled code of the old one', async () => {
  await using directory = await temporaryDirectory();
  const program = join(directory.path, 'main.js');
  const build = (name: string) => writeFile(program, `console.log('${name}', process.argv[2]);`);
  const start = async () => (await execa(process.execPath, [QUICK_START, program, 'status'])).stdout;

  await build('old');
  expect(await start()).toBe('old status');
  expect(await readdir(directory.path)).toEqual(['main.js', 'main.js.command.cache']);
  expect(await start()).toBe('old status');

  await build('new');
  expect(await start()).toBe('new status');
});
