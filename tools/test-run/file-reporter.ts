import { writeFile } from 'node:fs/promises';
import type { Reporter, TestCase, TestModule } from 'vitest/node';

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
  readonly passed: number;
  /** Full names. */
  readonly skipped: readonly string[];
  readonly failed: readonly FailedTest[];
  /** The tests that failed, and passed when they were repeated. They also count as passed. */
  readonly repeated: readonly FailedTest[];
}

/** Returns a reporter for vitest that writes a `FileResult` for each file, as a JSON list. */
export function fileReporter(reportPath: string): Reporter {
  return {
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
  return {
    path,
    seconds: file.diagnostic().duration / 1000,
    passed: testsIn('passed').length,
    skipped: testsIn('skipped').map(({ fullName }) => fullName),
    failed: [
      ...testsIn('failed').map(withError),
      ...outsideOfTests.map(({ message }) => ({ name: path, error: firstLine(message) })),
      ...unfinished,
    ],
    repeated: testsIn('passed')
      .filter((test) => test.diagnostic()?.flaky)
      .map(withError),
  };
}

function withError(test: TestCase): FailedTest {
  return { name: test.fullName, error: firstLine(test.result().errors?.[0]?.message) };
}

function firstLine(text = ''): string {
  return text.split('\n', 1)[0] ?? '';
}
