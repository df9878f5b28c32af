import { execa } from 'execa';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { FileResult } from './file-reporter.ts';

export const ROOT = join(import.meta.dirname, '..', '..');
export const VITEST = join(ROOT, 'node_modules', 'vitest', 'vitest.mjs');

export interface TestRun {
  /** After `vitest`. */
  readonly args: readonly string[];
  /** Directory of etcd and its tools; what the system has where it is absent. */
  readonly etcdDirectory?: string | undefined;
  /** Directory of `node`; the one that runs this where it is absent. */
  readonly nodeDirectory?: string | undefined;
  /** Also runs the cases that other runs leave out for their time. */
  readonly allCases?: boolean;
}

export interface TestOutcome {
  readonly seconds: number;
  readonly cpuSeconds?: number | undefined;
  readonly files: readonly FileResult[];
  /** Why the run failed although no test did. */
  readonly error?: string;
  /** The lines of its output that explain `error`. */
  readonly details?: readonly string[];
}

/** Runs vitest in a process of its own, prints its output, and returns the result of each file. */
export async function runTests(run: TestRun): Promise<TestOutcome> {
  const scratch = await mkdtemp(join(tmpdir(), 'lifeboat-tests-'));
  const report = join(scratch, 'report.json');
  const started = performance.now();
  try {
    const node = run.nodeDirectory === undefined ? process.execPath : join(run.nodeDirectory, 'node');
    const { exitCode } = await execa(node, [VITEST, ...run.args, '--run'], {
      cwd: ROOT,
      env: { ...environmentOf(run), VITEST_JSON_REPORT: report },
      stdin: 'ignore',
      stdout: 'inherit',
      stderr: 'inherit',
      reject: false,
    });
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

/** Reads what `fileReporter` wrote. A run also fails without a report, or by its exit status alone. */
export async function readReport(path: string, exitCode: number): Promise<Omit<TestOutcome, 'seconds'>> {
  let files: FileResult[];
  try {
    files = JSON.parse(await readFile(path, 'utf8')) as FileResult[];
  } catch {
    return { files: [], error: `no report of the tests, exit status ${exitCode}` };
  }
  const isExplained = exitCode === 0 || files.some(({ failed }) => failed.length > 0);
  return isExplained ? { files } : { files, error: `no test failed, but the exit status is ${exitCode}` };
}
