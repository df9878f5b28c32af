import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatColumns, sumOf, type Row } from '../test-run/report.ts';
import { ROOT, type TestOutcome } from '../test-run/run-tests.ts';
import { skipsOf } from './find-problems.ts';
import type { Stage } from './jobs.ts';

/** Has the last result of each job, and the output of each run. */
export const GATE_DIRECTORY = join(ROOT, 'dist', 'gate');
const RESULTS = join(GATE_DIRECTORY, 'results.json');
const EXPENSIVE_FILES = 20;

/** `suite` is the name of the job. */
export interface JobResult extends Row {
  readonly stage: Stage;
  readonly outcome: TestOutcome;
  /** The files in which `npm test` skipped a test. A later job runs them again. */
  readonly incomplete?: readonly string[];
}

/** Without a readable file, no job has run. */
export function readResults(): JobResult[] {
  try {
    return JSON.parse(readFileSync(RESULTS, 'utf8')) as JobResult[];
  } catch {
    return [];
  }
}

export function writeResults(results: readonly JobResult[]): void {
  mkdirSync(GATE_DIRECTORY, { recursive: true });
  writeFileSync(`${RESULTS}.partial`, JSON.stringify(results));
  renameSync(`${RESULTS}.partial`, RESULTS);
}

/** .ci/run ends with these numbers if a later step fails. */
export function writeSum(line: string): void {
  mkdirSync(GATE_DIRECTORY, { recursive: true });
  writeFileSync(join(GATE_DIRECTORY, 'sum'), `${line}\n`);
}

export function hasPassed(result: JobResult): boolean {
  return sumOf([result]).failed === 0 && skipsOf([result]).every(({ reason }) => reason !== undefined);
}

/** The seconds of a stage are the sum of its jobs, which run beside others. */
export function formatStages(results: readonly JobResult[]): string {
  const line = (name: string, own: readonly JobResult[]): string[] => {
    const { passed, failed, skipped } = sumOf(own);
    return [name, ...[passed, failed, skipped].map(String), ...costOf(own.map(({ outcome }) => outcome))];
  };
  const stages = [...new Set(results.map(({ stage }) => stage))];
  return formatColumns(
    ['stage', 'passed', 'failed', 'skipped', 'CPU s', 'seconds'],
    [
      ...stages.map((name) =>
        line(
          name,
          results.filter(({ stage }) => stage === name),
        ),
      ),
      line('all', results),
    ],
  );
}

export function formatExpensive(results: readonly JobResult[]): string {
  const lines = results
    .flatMap(({ etcd, outcome }) => outcome.files.map((file) => ({ ...file, etcd })))
    .toSorted((a, b) => (b.cpuSeconds ?? b.seconds) - (a.cpuSeconds ?? a.seconds))
    .slice(0, EXPENSIVE_FILES)
    .map((file) => [...costOf([file]), file.etcd, file.path]);
  return lines.length === 0 ? '' : formatColumns(['CPU s', 'seconds', 'etcd', 'most expensive files'], lines);
}

/** Returns the CPU seconds, or `-` if they are unknown, and the seconds. */
export function costOf(parts: readonly Pick<TestOutcome, 'seconds' | 'cpuSeconds'>[]): [string, string] {
  const cpu = parts.reduce((sum, { cpuSeconds = NaN }) => sum + cpuSeconds, 0);
  const seconds = parts.reduce((sum, part) => sum + part.seconds, 0);
  return [Number.isNaN(cpu) ? '-' : cpu.toFixed(0), seconds.toFixed(0)];
}
