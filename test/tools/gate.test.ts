import { execa } from 'execa';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { ALLOWED_SKIPS, findProblems } from '../../tools/gate/find-problems.ts';
import type { FileResult } from '../../tools/test-run/file-reporter.ts';
import { REPEAT_LAB_FAILURES } from '../../tools/test-run/lab-failure.ts';
import {
  formatFailures,
  formatSlowest,
  formatSum,
  formatTable,
  sumOf,
  type Row,
} from '../../tools/test-run/report.ts';
import { readReport } from '../../tools/test-run/run-tests.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const ROOT = join(import.meta.dirname, '..', '..');

function result(path: string, changes: Partial<FileResult> = {}): FileResult {
  return { path, seconds: 1, passed: 1, skipped: [], failed: [], repeated: [], ...changes };
}

function rowsOf(...files: FileResult[]): Row[] {
  return [{ etcd: '3.4', node: '20', suite: 'all', outcome: { seconds: 1, files } }];
}

test('the gate fails for a file that did not run, and for one whose tests were all skipped', () => {
  const rows = rowsOf(result('a'), result('b', { passed: 0, skipped: ['slow'] }));
  expect(findProblems(rowsOf(result('a')), ['a'])).toEqual([]);
  expect(findProblems(rows, ['a', 'b', 'c'])).toEqual([
    'no test ran in b',
    'no test ran in c',
    'skipped, and not in ALLOWED_SKIPS: b: slow',
  ]);
});

test.each(ALLOWED_SKIPS)(
  'the gate allows to skip "$name", and no other test of its file',
  ({ path, name }) => {
    expect(findProblems(rowsOf(result(path, { skipped: [name] })), [path])).toEqual([]);
    expect(findProblems(rowsOf(result(path, { skipped: ['another'] })), [path])).toHaveLength(1);
  },
);

test('the gate allows three repeated tests, and not four', () => {
  const files = ['a', 'b', 'c', 'd'].map((path) =>
    result(path, { repeated: [{ name: path, error: 'slow' }] }),
  );
  expect(findProblems(rowsOf(...files.slice(1)), [])).toEqual([]);
  expect(findProblems(rowsOf(...files), [])).toEqual([expect.stringContaining('4 tests passed only when')]);
});

test('the gate fails without Go and without built programs, and says why', async () => {
  await using cache = await temporaryDirectory();
  const { exitCode, stdout } = await execa(process.execPath, ['--import', 'tsx', 'tools/gate/main.ts'], {
    cwd: ROOT,
    reject: false,
    env: { PATH: cache.path, XDG_CACHE_HOME: cache.path },
  });
  expect(stdout).toMatch(
    /no `go` in PATH, .* lacks etcd 3\.5.*the S3 server.*\n0 passed, 1 failed, 0 skipped$/,
  );
  expect(exitCode).toBe(1);
});

const SAMPLE_PROJECT = {
  'vitest.config.mjs': `import { fileReporter } from '${ROOT}/tools/test-run/file-reporter.ts';
    export default { test: { globals: true, reporters: [fileReporter('report.json')] } };`,
  'test/tests.test.js': `let attempts = 0;
    test('passes', () => {});
    test('is flaky', () => { if (attempts++ === 0) throw new Error('LAB FAILURE: first\\nits details'); });
    test('fails', () => { throw new Error('always\\nmore'); });
    test.skip('is skipped', () => {});`,
  'test/wrong-once.test.js': `import { scenarioOf } from '${ROOT}/test/disasters/generate.ts';
    import { expectNoFailure } from '${ROOT}/test/disasters/play.ts';
    const isFirst = ({ task }) => !task.result.retryCount;
    const run = { scenario: scenarioOf(1), transcript: [], violations: [], labFailure: 'no port' };
    test('data', (context) => { if (isFirst(context)) throw new Error('wrong'); });
    test('lab', (context) => { if (isFirst(context)) expectNoFailure(run); });
    test('check', (context) => {
      if (isFirst(context)) expectNoFailure({ ...run, violations: [{ check: 2, message: 'lost' }] });
    });
    describe('hook', () => {
      afterEach((context) => { if (isFirst(context)) throw new Error('LAB FAILURE: later'); });
      test('data', (context) => { if (isFirst(context)) throw new Error('wrong'); });
    });`,
  'test/hook.test.js': `describe('a', () => { beforeAll(() => { throw new Error('no cluster'); }); test('b', () => {}); });`,
  'test/unhandled.test.js': `test('leaves a promise', () => { Promise.reject(new Error('nobody waits')); });`,
  'test/unloadable.test.js': `throw new Error('cannot load');`,
};

test('only a failure of the lab is repeated, and the report also has failed hooks and files that do not load', async () => {
  await using project = await temporaryDirectory();
  for (const [path, text] of Object.entries(SAMPLE_PROJECT)) {
    await mkdir(dirname(join(project.path, path)), { recursive: true });
    await writeFile(join(project.path, path), text);
  }
  await symlink(join(ROOT, 'node_modules'), join(project.path, 'node_modules'));
  const { exitCode = 0, stdout } = await execa('node_modules/.bin/vitest', ['run', ...REPEAT_LAB_FAILURES], {
    cwd: project.path,
    reject: false,
  });
  const { files } = await readReport(join(project.path, 'report.json'), exitCode);

  expect(files.toSorted((a, b) => a.path.localeCompare(b.path))).toMatchObject([
    { path: 'test/hook.test.js', passed: 0, failed: [{ error: 'no cluster' }] },
    {
      path: 'test/tests.test.js',
      passed: 2,
      skipped: ['is skipped'],
      failed: [{ name: 'fails', error: 'always', details: ['tests.test.js:4', 'more'] }],
      repeated: [{ name: 'is flaky', error: 'LAB FAILURE: first' }],
    },
    {
      path: 'test/unhandled.test.js',
      passed: 1,
      failed: [{ name: 'unhandled error in test/unhandled.test.js', error: 'nobody waits' }],
    },
    { path: 'test/unloadable.test.js', passed: 0, failed: [{ error: 'cannot load' }] },
    {
      path: 'test/wrong-once.test.js',
      passed: 1,
      failed: [{ name: 'data' }, { name: 'check', error: 'VIOLATED check 2: lost' }, { name: 'hook > data' }],
      repeated: [{ name: 'lab' }],
    },
  ]);
  expect(stdout).toContain('first failure of is flaky:\nError: LAB FAILURE: first\nits details');
});

test('a run without a report, or with an exit status that no test explains, counts as failed', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'report.json');
  const failedOf = async (exitCode: number): Promise<number> => {
    const outcome = { ...(await readReport(path, exitCode)), seconds: 1 };
    return sumOf([{ etcd: '3.4', node: '20', suite: 'all', outcome }]).failed;
  };
  expect(await failedOf(0)).toBe(1);
  await writeFile(path, JSON.stringify([result('a')]));
  expect([await failedOf(0), await failedOf(1)]).toEqual([0, 1]);
});

test('the 20 slowest files are listed, the slowest first', () => {
  const files = Array.from({ length: 25 }, (_, seconds) => result(`file-${seconds}`, { seconds }));
  const [, ...lines] = formatSlowest(rowsOf(...files))
    .trimEnd()
    .split('\n');
  expect([lines.length, lines[0], lines.at(-1)]).toEqual([
    20,
    '   24 s  file-24, etcd 3.4',
    '    5 s  file-5, etcd 3.4',
  ]);
});

test('what could not be run is told with its reason, and counts as skipped', () => {
  const file = result('test/a.test.ts', {
    passed: 12,
    skipped: ['a', 'b'],
    failed: [{ name: 'a host', error: 'Error: no answer' }],
    repeated: [{ name: 'a disk', error: 'Error: slow' }],
  });
  const ran = { seconds: 61.4, files: [file] };
  const rows: Row[] = [
    { etcd: '3.4.23 (system)', node: '20.20.2', suite: 'cluster', outcome: ran },
    { etcd: '3.6.16', node: '20.20.2', suite: 'cluster', outcome: { notRun: 'no Go toolchain to build it' } },
  ];

  expect(formatSum(sumOf(rows))).toBe('12 passed, 1 failed, 3 skipped');
  expect(formatTable(rows).split('\n')).toEqual([
    'etcd             Node     suite    passed  failed  skipped  seconds',
    '3.4.23 (system)  20.20.2  cluster  12      1       2        61',
    '3.6.16           20.20.2  cluster  -       -       1        -        no Go toolchain to build it',
    '',
  ]);
  expect(formatFailures(rows).split('\n')).toEqual([
    'failed once, then passed on etcd 3.4.23 (system), Node 20.20.2: a disk',
    '    Error: slow',
    'failed on etcd 3.4.23 (system), Node 20.20.2: a host',
    '    Error: no answer',
    '',
  ]);
});
