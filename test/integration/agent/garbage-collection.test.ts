import { execa } from 'execa';
import { join } from 'node:path';
import { constants } from 'node:perf_hooks';
import { expect, test } from 'vitest';

/** The kinds of collections in a process of its own: they are of the whole process, and so is the setting. */
async function kindsOfCollections(): Promise<number[]> {
  const program = `
    const { PerformanceObserver } = await import('node:perf_hooks');
    const { setImmediate: nextTurn } = await import('node:timers/promises');
    const { disableIncrementalMarking } = await import('./src/agent/garbage-collection.ts');
    disableIncrementalMarking();
    const kinds = new Set();
    const observer = new PerformanceObserver((list) => {
      for (const { detail } of list.getEntries()) kinds.add(detail.kind);
    });
    observer.observe({ entryTypes: ['gc'] });
    // 64 MiB begin a marking. Buffers stay for a while, or the young generation frees them first.
    const kept = [];
    for (let turn = 0; turn < 200; turn += 1) {
      for (let piece = 0; piece < 64; piece += 1) kept[(turn % 32) * 64 + piece] = Buffer.allocUnsafeSlow(64 * 1024);
      await nextTurn();
    }
    observer.disconnect();
    console.log(JSON.stringify([...kinds]));
  `;
  return JSON.parse(await outputOf(program)) as number[];
}

async function outputOf(program: string): Promise<string> {
  const { stdout } = await execa(
    process.execPath,
    ['--import', './test/support/from-source.mjs', '--input-type=module', '-e', program],
    { cwd: join(import.meta.dirname, '..', '..', '..') },
  );
  return stdout;
}

test('a process that lets many buffers go by marks its garbage, and never in steps', async () => {
  const kinds = await kindsOfCollections();
  expect(kinds).toContain(constants.NODE_PERFORMANCE_GC_MAJOR);
  expect(kinds).not.toContain(constants.NODE_PERFORMANCE_GC_INCREMENTAL);
});

test('the young generation stays small after a thread has run', async () => {
  const program = `
    const { once } = await import('node:events');
    const { getHeapSpaceStatistics } = await import('node:v8');
    const { Worker } = await import('node:worker_threads');
    const { keepYoungGenerationSmall } = await import('./src/agent/garbage-collection.ts');
    const youngBytes = () => getHeapSpaceStatistics().find((space) => space.space_name === 'new_space').space_size;
    keepYoungGenerationSmall();
    await once(new Worker('', { eval: true, execArgv: [] }), 'exit');
    const kept = [];
    const sizes = [200_000, 3_000_000].map((count) => {
      while (kept.length < count) kept.push({ position: kept.length });
      return youngBytes();
    });
    console.log(sizes[1] / sizes[0]);
  `;
  expect(Number(await outputOf(program))).toBeLessThanOrEqual(1);
});
