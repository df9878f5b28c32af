import { execa } from 'execa';
import { copyFile, readdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { LIFEBOAT, startLab } from '../support/lab-cluster.ts';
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

test('an agent accepts the cache of the agent before it', async () => {
  await using directory = await temporaryDirectory();
  const program = join(directory.path, 'main.js');
  await copyFile(LIFEBOAT, program);
  await using lab = await startLab({
    directory: directory.path,
    hosts: 1,
    started: 0,
    launcher: () => [process.execPath],
    node: QUICK_START,
    program: () => program,
  });
  const cacheAfterRun = async (): Promise<number> => {
    await lab.startAgent(lab.host(0));
    await lab.stopAgent(lab.host(0), 'SIGTERM');
    return (await stat(`${program}.agent.cache`)).mtimeMs;
  };
  const writtenAtMs = await cacheAfterRun();
  expect(await cacheAfterRun()).toBe(writtenAtMs);
});
