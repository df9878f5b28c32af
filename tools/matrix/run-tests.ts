import { execa } from 'execa';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';

const ROOT = join(import.meta.dirname, '..', '..');
const VITEST = join(ROOT, 'node_modules', 'vitest', 'vitest.mjs');

export interface TestRun {
  /** After `vitest`. */
  readonly args: readonly string[];
  /** Directory of etcd and its tools; what the system has where it is absent. */
  readonly etcdDirectory?: string | undefined;
  /** Directory of `node`; the one that runs this where it is absent. */
  readonly nodeDirectory?: string | undefined;
  /** Also runs the cases that other runs leave out for their time. */
  readonly allCases?: boolean;
  /** Its output is printed in one piece when it is over, as another run prints meanwhile. */
  readonly isBesideAnother?: boolean;
  /** Repeats each failed test once. */
  readonly repeatsFailed?: boolean;
}

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export interface TestOutcome extends Counts {
  readonly seconds: number;
  /** Full names of the tests that were skipped. */
  readonly skippedTests: readonly string[];
  /** The tests that failed, and the files that could not be loaded. */
  readonly failedTests: readonly FailedTest[];
  /** The tests that failed, and passed when they were repeated. They count as passed. */
  readonly repeatedTests: readonly FailedTest[];
}

export interface FailedTest {
  /** The full name of the test, or the path of the file. */
  readonly name: string;
  /** The first line of its first error. */
  readonly error: string;
}

interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly message: string;
    readonly assertionResults: readonly TestResult[];
  }[];
}

interface TestResult {
  readonly status: string;
  readonly fullName: string;
  /** Of all attempts, so a test that passed at the second one has messages too. */
  readonly failureMessages: readonly string[];
}

/** Runs vitest in a process of its own, prints its output, and counts the tests (see `readReport`). */
export async function runTests(run: TestRun): Promise<TestOutcome> {
  const scratch = await mkdtemp(join(tmpdir(), 'lifeboat-tests-'));
  const report = join(scratch, 'report.json');
  const started = performance.now();
  try {
    const { exitCode, all } = await execa(
      run.nodeDirectory === undefined ? process.execPath : join(run.nodeDirectory, 'node'),
      [VITEST, ...run.args, '--run', ...(run.repeatsFailed === true ? ['--retry', '1'] : [])],
      {
        cwd: ROOT,
        env: { ...environmentOf(run), VITEST_JSON_REPORT: report },
        stdin: 'ignore',
        ...(run.isBesideAnother === true ? { all: true } : { stdout: 'inherit', stderr: 'inherit' }),
        reject: false,
      },
    );
    const printed: unknown = all;
    if (typeof printed === 'string') process.stdout.write(`${printed}\n`);
    return {
      ...(await readReport(report, exitCode ?? 1)),
      seconds: (performance.now() - started) / 1000,
    };
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Programs that the tests start by name (`node`, `npm`) are of that Node too. */
function environmentOf({ etcdDirectory, nodeDirectory, allCases }: TestRun): Record<string, string> {
  const path = process.env['PATH'] ?? '';
  return {
    ...(etcdDirectory === undefined ? {} : { LIFEBOAT_ETCD_BIN: etcdDirectory }),
    ...(allCases === true ? { LIFEBOAT_ALL_CASES: 'yes' } : {}),
    ...(nodeDirectory === undefined ? {} : { PATH: `${nodeDirectory}${delimiter}${path}` }),
  };
}

/**
 * Counts the tests in a JSON report of vitest. A missing report counts as one failure, and so does an exit status
 * other than 0 without a failed test.
 */
export async function readReport(path: string, exitCode: number): Promise<Omit<TestOutcome, 'seconds'>> {
  const counted = await countReport(path);
  return exitCode !== 0 && counted.failed === 0 ? { ...counted, failed: 1 } : counted;
}

async function countReport(path: string): Promise<Omit<TestOutcome, 'seconds'>> {
  let report: Report;
  try {
    report = JSON.parse(await readFile(path, 'utf8')) as Report;
  } catch {
    return { passed: 0, failed: 1, skipped: 0, skippedTests: [], failedTests: [], repeatedTests: [] };
  }
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults);
  // A file that cannot be loaded has no tests of its own to count.
  const broken = report.testResults.filter(
    ({ status, assertionResults }) => status === 'failed' && assertionResults.length === 0,
  );
  const passed = tests.filter(({ status }) => status === 'passed');
  const failed = tests.filter(({ status }) => status === 'failed');
  const failedTests = [
    ...failed.map(withError),
    ...broken.map(({ name, message }) => ({ name, error: firstLine(message) })),
  ];
  const others = tests.filter(({ status }) => status !== 'passed' && status !== 'failed');
  return {
    passed: passed.length,
    failed: failedTests.length,
    skipped: others.length,
    skippedTests: others.map(({ fullName }) => fullName),
    failedTests,
    repeatedTests: passed.filter(({ failureMessages }) => failureMessages.length > 0).map(withError),
  };
}

function withError({ fullName, failureMessages }: TestResult): FailedTest {
  return { name: fullName, error: firstLine(failureMessages[0]) };
}

function firstLine(text = ''): string {
  return text.split('\n', 1)[0] ?? '';
}
