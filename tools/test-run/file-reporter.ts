import { writeFile } from 'node:fs/promises';
import type { Reporter, TestCase, TestModule } from 'vitest/node';
import { LAB_FAILURE } from './lab-failure.ts';

export interface FailedTest {
  /** The full name of the test, or the path of the file if the error is outside of a test. */
  readonly name: string;
  /** The first line of its first error. */
  readonly error: string;
}

/** What happened in one test file. */
export interface FileResult {
  /** Relative to the repository. */
  readonly path: string;
  /** With its hooks, which often start a cluster. */
  readonly seconds: number;
  /** Of the tests and all that they started. Only the gate measures it, as root. */
  readonly cpuSeconds?: number | undefined;
  readonly passed: number;
  /** Full names. */
  readonly skipped: readonly string[];
  readonly failed: readonly FailedTest[];
  /**
   * The tests that passed when they were repeated after a failure of the lab. They also count as
   * passed.
   */
  readonly repeated: readonly FailedTest[];
}

/** Returns a reporter for vitest that writes a `FileResult` for each file, as a JSON list. */
export function fileReporter(reportPath: string): Reporter {
  return {
    // vitest prints no error of a test that passes at its second attempt.
    onTestCaseResult: (test) => {
      if (test.diagnostic()?.flaky !== true) return;
      for (const { stack, message } of test.result().errors ?? [])
        process.stdout.write(`first failure of ${test.fullName}:\n${stack ?? message}\n`);
    },
    onTestRunEnd: (files) => writeFile(reportPath, JSON.stringify(files.map(resultOf))),
  };
}

function resultOf(file: TestModule): FileResult {
  const path = file.relativeModuleId;
  const testsIn = (state: 'passed' | 'failed' | 'skipped' | 'pending'): TestCase[] => [
    ...file.children.allTests(state),
  ];
  const outsideOfTests = [file, ...file.children.allSuites()].flatMap((suite) => suite.errors());
  const unfinished = testsIn('pending').map(({ fullName }) => ({ name: fullName, error: 'did not end' }));
  const repeated = testsIn('passed').filter((test) => test.diagnostic()?.flaky);
  // vitest decides by the last error of an attempt, which can be that of a hook after a wrong
  // result.
  const wrong = repeated.filter((test) =>
    test.result().errors?.some(({ message }) => !message.startsWith(LAB_FAILURE)),
  );
  return {
    path,
    seconds: file.diagnostic().duration / 1000,
    cpuSeconds: file.meta().cpuSeconds,
    passed: testsIn('passed').length - wrong.length,
    skipped: testsIn('skipped').map(({ fullName }) => fullName),
    failed: [
      ...[...testsIn('failed'), ...wrong].map(withError),
      ...outsideOfTests.map(({ message }) => ({ name: path, error: firstLine(message) })),
      ...unfinished,
    ],
    repeated: repeated.filter((test) => !wrong.includes(test)).map(withError),
  };
}

function withError(test: TestCase): FailedTest {
  return { name: test.fullName, error: firstLine(test.result().errors?.[0]?.message) };
}

function firstLine(text = ''): string {
  return text.split('\n', 1)[0] ?? '';
}
