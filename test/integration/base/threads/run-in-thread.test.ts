import { once } from 'node:events';
import { getPriority } from 'node:os';
import { readdir } from 'node:fs/promises';
import type { Worker } from 'node:worker_threads';
import { expect, test } from 'vitest';
import type { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { runInThread, type ThreadOptions } from '../../../../src/base/threads/run-in-thread.ts';
import { threadFromSource } from '../../../support/thread-programs.ts';
import { until } from '../../../support/until.ts';

const PROGRAM = threadFromSource(new URL('../thread-jobs.ts', import.meta.url));
const NEVER = new AbortController().signal;

async function run(
  job: string,
  params: unknown = {},
  options: Partial<ThreadOptions> = {},
): Promise<unknown> {
  return await runInThread(PROGRAM, { job, params }, { signal: NEVER, ...options });
}

async function threadCount(): Promise<number> {
  return (await readdir('/proc/self/task')).length;
}

test('a job returns what it made of its parameters', async () => {
  expect(await run('double', { number: 21 })).toBe(42);
});

test('how far a job is arrives before its result, and not with every step', async () => {
  const seen: number[] = [];
  await run(
    'count',
    {},
    {
      onBytes: (bytes) => {
        seen.push(bytes);
      },
    },
  );
  expect(seen).toEqual([8, 16, 24, 32, 40, 48, 56, 64].map((mebibytes) => mebibytes << 20));
});

test('a thread gives way to others, and nothing else of the process does', async () => {
  const before = getPriority();
  expect(await run('niceness')).toBe(10);
  expect(getPriority()).toBe(before);
});

test('what a job throws comes back with its code, its details and its cause', async () => {
  const error = (await run('refuse').catch((thrown: unknown) => thrown)) as AgentError;
  expect(error).toMatchObject({
    name: 'AgentError',
    code: 'FILE_UNREADABLE',
    message: 'the disk failed',
    details: { path: '/x', sizeBytes: 5, findings: ['one', 'two'] },
    cause: { message: 'read: i/o error', code: 'EIO' },
  });
  expect(error.hint).not.toBe('');
});

test('an error of the operating system keeps its name', async () => {
  await expect(run('stumble')).rejects.toMatchObject({ code: 'ENOENT', message: 'no such thing' });
});

test('an abort ends a thread that never looks up, and gives its reason', async () => {
  await run('double', { number: 1 });
  const before = await threadCount();
  const abort = new AbortController();
  const reason = new Error('enough');
  const running = run(
    'spin',
    {},
    {
      signal: abort.signal,
      onBytes: () => {
        abort.abort(reason);
      },
    },
  );
  await expect(running).rejects.toBe(reason);
  expect(await threadCount()).toBeLessThanOrEqual(before);
});

test('a job whose signal is aborted already starts no thread', async () => {
  const reason = new Error('too late');
  await expect(run('double', { number: 1 }, { signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
});

test('a job that takes too much memory is ended, and the process lives', async () => {
  await expect(run('hoard')).rejects.toMatchObject({
    code: 'THREAD_DIED',
    message: expect.stringContaining('hoard: ') as string,
    cause: { code: 'ERR_WORKER_OUT_OF_MEMORY' },
  });
});

test('a thread that leaves without an answer is an error', async () => {
  await expect(run('leave')).rejects.toMatchObject({
    code: 'THREAD_DIED',
    message: 'the thread for leave ended without a result, exit status 7',
  });
});

/** With a program of its own, so that no thread waits at first. */
function jobsOfNewProgram() {
  const program = { ...PROGRAM };
  return (job: string, isUrgent = true) =>
    runInThread(program, { job, params: {}, isUrgent }, { signal: NEVER });
}

test('urgent jobs share a thread and keep their priority, until a routine job ends it', async () => {
  const runJob = jobsOfNewProgram();
  const first = await runJob('identify');
  expect(await runJob('niceness')).toBe(getPriority());
  expect(await runJob('identify', false)).toBe(first);
  expect(await runJob('identify')).not.toBe(first);
  expect(await runJob('niceness', false)).toBe(10);
  expect(await runJob('niceness')).toBe(getPriority());
});

test('two urgent jobs at once get two threads, and a failed one leaves none', async () => {
  const runJob = jobsOfNewProgram();
  const both = await Promise.all([runJob('identify'), runJob('identify')]);
  expect(new Set(both).size).toBe(2);
  await expect(runJob('refuse')).rejects.toThrow('the disk failed');
  expect(both).not.toContain(await runJob('identify'));
});

test.each(['identify', 'endSoon'])(
  'after the job %s, a waiting thread ends, and the next job gets a new one',
  async (job) => {
    const runJob = jobsOfNewProgram();
    const started = once(process, 'worker') as Promise<[Worker]>;
    await runJob(job);
    const [worker] = await started;
    await until('the end of the thread', () => Promise.resolve(worker.threadId < 0));
    expect(await runJob('identify')).toBeGreaterThan(0);
  },
);

test('rejects an unknown job', async () => {
  await expect(run('fly')).rejects.toThrow('unknown job fly');
});
