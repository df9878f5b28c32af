import { execa } from 'execa';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { FileResult } from './file-reporter.ts';

const ROOT = join(import.meta.dirname, '..', '..');
const VITEST = join(ROOT, 'node_modules', 'vitest', 'vitest.mjs');
/** The shell stays process 1, because Node would leave an etcd that outlived its agent as a zombie. */
const IN_PID_NAMESPACE = [
  ...['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'],
  ...['sh', '-c', '"$@"; exit $?', 'sh'],
];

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
  /**
   * As root, hides all other processes of the machine from the tests. Agents often look at the open files of every
   * process that they see.
   */
  readonly hidesProcesses?: boolean;
  /** Repeats each failed test once. */
  readonly repeatsFailed?: boolean;
}

export interface TestOutcome {
  readonly seconds: number;
  readonly files: readonly FileResult[];
  /** Why the run failed although no test did. */
  readonly error?: string;
}

/** Runs vitest in a process of its own, prints its output, and returns the result of each file. */
export async function runTests(run: TestRun): Promise<TestOutcome> {
  const scratch = await mkdtemp(join(tmpdir(), 'lifeboat-tests-'));
  const report = join(scratch, 'report.json');
  const started = performance.now();
  try {
    const [file = '', ...words] = commandOf(run);
    const { exitCode, all } = await execa(file, words, {
      cwd: ROOT,
      env: { ...environmentOf(run), VITEST_JSON_REPORT: report },
      stdin: 'ignore',
      ...(run.isBesideAnother === true ? { all: true } : { stdout: 'inherit', stderr: 'inherit' }),
      reject: false,
    });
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

function commandOf({ args, nodeDirectory, hidesProcesses, repeatsFailed }: TestRun): string[] {
  return [
    ...(hidesProcesses === true && process.getuid?.() === 0 ? IN_PID_NAMESPACE : []),
    nodeDirectory === undefined ? process.execPath : join(nodeDirectory, 'node'),
    ...[VITEST, ...args, '--run', ...(repeatsFailed === true ? ['--retry', '1'] : [])],
  ];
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
