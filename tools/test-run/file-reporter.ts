import { writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type { SerializedError, TestError } from 'vitest';
import type { Reporter, TestCase, TestModule } from 'vitest/node';
import { LAB_FAILURE } from './lab-failure.ts';

const DETAILS = { lines: 6, columns: 240 };

export interface FailedTest {
  /** The full name of the test, or the path of the file if the error is outside of a test. */
  readonly name: string;
  /** The first line of its first error. */
  readonly error: string;
  /** Its place in the test, and how it goes on. A CI service often shows only the end of a run. */
  readonly details?: readonly string[];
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
    onTestRunEnd: (files, unhandled) => {
      // The crash of a worker names no file.
      const fileOf = (error: SerializedError): TestModule | undefined =>
        files.find(({ moduleId }) => moduleId === error['VITEST_TEST_PATH']) ??
        files.find((file) => ['queued', 'pending'].includes(file.state())) ??
        files[0];
      const results = files.map((file) =>
        resultOf(
          file,
          unhandled.filter((error) => fileOf(error) === file),
        ),
      );
      return writeFile(reportPath, JSON.stringify(results));
    },
  };
}

function resultOf(file: TestModule, unhandled: readonly SerializedError[]): FileResult {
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
      ...unhandled.map((error) => failureOf(`unhandled error in ${path}`, error)),
      ...[...testsIn('failed'), ...wrong].map(withError),
      ...outsideOfTests.map((error) => failureOf(path, error)),
      ...unfinished,
    ],
    repeated: repeated.filter((test) => !wrong.includes(test)).map(withError),
  };
}

function withError(test: TestCase): FailedTest {
  return failureOf(test.fullName, test.result().errors?.[0] ?? { message: '' });
}

/** The types of vitest promise a message, but a test can throw any value. */
function failureOf(name: string, error: Partial<TestError>): FailedTest {
  const { message = '', diff = '', stacks = [], cause } = error;
  const causes = typeof cause?.message === 'string' ? [`caused by: ${firstLine(cause.message)}`] : [];
  const places = stacks.slice(0, 3).map(({ file, line }) => `${basename(file)}:${line}`);
  const changed = stripVTControlCharacters(diff)
    .split('\n')
    .filter((line) => /^[-+] (?!Expected$|Received$)/.test(line));
  const lines = [places.join(' < '), ...changed, ...message.split('\n').slice(1), ...causes].filter(
    (line) => line.trim() !== '',
  );
  const details = lines.slice(0, DETAILS.lines).map((line) => line.slice(0, DETAILS.columns));
  return { name, error: firstLine(message), details };
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? '';
}
