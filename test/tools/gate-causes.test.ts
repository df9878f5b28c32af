import { execa } from 'execa';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { excerptOf, formatCauses } from '../../tools/gate/causes.ts';
import { runJob } from '../../tools/gate/run-job.ts';
import type { FailedTest } from '../../tools/test-run/file-reporter.ts';
import type { Row } from '../../tools/test-run/report.ts';
import { ROOT } from '../../tools/test-run/run-tests.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

function numbered(word: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${word} ${index}`);
}

function rowOf(suite: string, failed: readonly FailedTest[]): Row {
  const file = { path: 'a.test.ts', seconds: 1, passed: 1, skipped: [], failed, repeated: [] };
  return { etcd: '3.4', node: '20', suite, outcome: { seconds: 1, files: [file] } };
}

test('the excerpt of an output has its end and its first errors, without colours and stacks', () => {
  const output = [
    ...numbered('before', 50),
    '\u001B[31mError: no space\u001B[39m',
    'src/a.ts(1,2): error TS2322: wrong type',
    'FATAL ERROR: out of memory',
    'npm error code ECONNRESET',
    ...numbered('after', 50),
    '',
    '    at run (file:///a.js:1:2)',
    ' 1: 0xb8ced1 node::Abort() [node]',
  ];
  expect(excerptOf(output.join('\n'))).toEqual([
    'Error: no space',
    'src/a.ts(1,2): error TS2322: wrong type',
    'FATAL ERROR: out of memory',
    'npm error code ECONNRESET',
    ...numbered('after', 50).slice(-10),
  ]);
});

test('a job that failed without a test is told with its output, and a passed run has no causes', () => {
  const outcome = { seconds: 1, files: [], error: 'exit status 1', details: ['E: Failed to fetch'] };
  expect(formatCauses([{ ...rowOf('npm test', []), outcome }], ['no test ran in a'])).toEqual([
    'failed: npm test',
    '    exit status 1',
    '    E: Failed to fetch',
    'failed: no test ran in a',
  ]);
  expect(formatCauses([rowOf('npm test', [])], [])).toEqual([]);
});

test('hundreds of failures fit into 32 lines, with the first error of each job', () => {
  const failures = (job: string): FailedTest[] =>
    numbered(job, 100).map((name) => ({ name, error: `error of ${name}`, details: numbered('detail', 14) }));
  const rows = ['a', 'b', 'c'].map((job) => rowOf(job, failures(job)));
  const lines = formatCauses(rows, numbered('no test ran in', 200));
  expect(lines.length).toBeLessThanOrEqual(32);
  expect(lines).toEqual(expect.arrayContaining(['a', 'b', 'c'].map((job) => `    error of ${job} 0`)));
  expect(lines.at(-1)).toBe('493 more failures stand above.');
});

test.each([
  ['exit 3', 'exit status 3'],
  ['kill -KILL $$', 'killed by SIGKILL, for example for lack of memory'],
  ['exit 143', 'killed by SIGTERM'],
])('a job that ends with `%s` has that cause and its last words', async (end, error) => {
  await using directory = await temporaryDirectory();
  const words = ['sh', '-c', `echo last words; ${end}`];
  const job = { stage: 'lint', name: 'a', runner: 'command', words, after: [] } as const;
  expect(await runJob(job, join(directory.path, 'log'))).toMatchObject({ error, details: ['last words'] });
});

const GATE_PASSES = 'mkdir -p dist/gate; echo "5 passed, 0 failed, 1 skipped" | tee dist/gate/sum';
const GATE_FAILS = 'echo cause; echo "4 passed, 2 failed, 0 skipped" | tee dist/gate/sum; exit 1';

// The steps are small programs here, so that the script ends in a moment.
test.each([
  { what: 'no failure', step: 'none', does: ':', status: 0, end: /skipped\n5 passed, 0 failed, 1 skipped$/ },
  {
    what: 'a failed npm ci',
    step: 'ci',
    does: 'echo npm error cause; seq 50; exit 7',
    status: 7,
    end: /npm error cause\n.*`npm_ci`.*exit status 7.*\n0 passed, 1 failed, 0 skipped$/,
  },
  {
    what: 'a failed installation',
    step: 'install',
    does: 'echo cause; exit 100',
    status: 100,
    end: /cause\n.*`.ci\/install`.*exit status 100.*\n5 passed, 1 failed, 1 skipped$/,
  },
  {
    what: 'a failed gate',
    step: '--failed',
    does: GATE_FAILS,
    status: 1,
    end: /cause\n4 passed, 2 failed, 0 skipped$/,
  },
  {
    what: 'a killed gate',
    step: '--failed',
    does: 'kill -KILL $$',
    status: 137,
    end: /--failed` was killed by SIGKILL.\n5 passed, 1 failed, 1 skipped$/,
  },
  {
    what: 'a time limit',
    step: 'npm-test',
    does: 'kill -TERM $PPID; exec sleep 600',
    status: 143,
    end: /got SIGTERM .*npm-test`.\n5 passed, 1 failed, 1 skipped$/,
  },
])('after $what, .ci/run ends with the cause and the sum', async ({ step, does, status, end }) => {
  await using directory = await temporaryDirectory();
  const scripts = join(directory.path, '.ci');
  await mkdir(scripts);
  await cp(join(ROOT, '.ci', 'run'), join(scripts, 'run'));
  const program = `#!/bin/sh\ncase " \${0##*/} $* " in *" ${step} "*) ${does};; *" gate "*) ${GATE_PASSES};; esac\n`;
  for (const name of ['npm', 'install']) await writeFile(join(scripts, name), program, { mode: 0o755 });
  const { exitCode, stdout } = await execa('bash', [join(scripts, 'run')], {
    env: { PATH: `${scripts}:${process.env['PATH'] ?? ''}` },
    reject: false,
  });
  expect(stdout).toMatch(end);
  expect(exitCode).toBe(status);
});
