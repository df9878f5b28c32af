import type { FailedTest, FileResult } from './file-reporter.ts';
import type { TestOutcome } from './run-tests.ts';

/** One line of the table. */
export interface Row {
  readonly etcd: string;
  readonly node: string;
  readonly suite: string;
  readonly outcome: TestOutcome | { readonly notRun: string };
}

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

const HEAD = ['etcd', 'Node', 'suite', 'passed', 'failed', 'skipped', 'seconds'];
const SLOWEST_FILES = 20;

export function filesOf({ outcome }: Row): readonly FileResult[] {
  return 'notRun' in outcome ? [] : outcome.files;
}

export function failuresOf(row: Row): FailedTest[] {
  const { outcome, suite } = row;
  const ofRun =
    'error' in outcome ? [{ name: suite, error: outcome.error, details: outcome.details ?? [] }] : [];
  return [...filesOf(row).flatMap(({ failed }) => failed), ...ofRun];
}

/** A row that could not run counts as one skipped test. */
export function sumOf(rows: readonly Row[]): Counts {
  const files = rows.flatMap(filesOf);
  return {
    passed: files.reduce((sum, { passed }) => sum + passed, 0),
    failed: rows.flatMap(failuresOf).length,
    skipped:
      files.flatMap(({ skipped }) => skipped).length +
      rows.filter(({ outcome }) => 'notRun' in outcome).length,
  };
}

export function formatTable(rows: readonly Row[]): string {
  return formatColumns(HEAD, rows.map(cellsOf));
}

export function formatColumns(head: readonly string[], body: readonly (readonly string[])[]): string {
  const lines = [head, ...body];
  const widths = head.map((_, column) => Math.max(...lines.map((line) => line[column]?.length ?? 0)));
  return lines
    .map((line) =>
      line
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .map((line) => `${line}\n`)
    .join('');
}

/** Returns a line for each test that failed, also for those that passed when they were repeated. */
export function formatFailures(rows: readonly Row[]): string {
  return rows
    .flatMap((row) => {
      const where = `on etcd ${row.etcd}, Node ${row.node}`;
      const repeated = filesOf(row).flatMap((file) => file.repeated);
      return [
        ...repeated.map((test) => formatFailure(`failed once, then passed ${where}`, test)),
        ...failuresOf(row).map((test) => formatFailure(`failed ${where}`, test)),
      ];
    })
    .join('');
}

function formatFailure(what: string, { name, error, details = [] }: FailedTest): string {
  return `${what}: ${[name, error, ...details].join('\n    ')}\n`;
}

export function formatSlowest(rows: readonly Row[]): string {
  const lines = rows
    .flatMap((row) => filesOf(row).map(({ path, seconds }) => ({ path, seconds, etcd: row.etcd })))
    .toSorted((a, b) => b.seconds - a.seconds)
    .slice(0, SLOWEST_FILES)
    .map(({ path, seconds, etcd }) => `${seconds.toFixed(0).padStart(5)} s  ${path}, etcd ${etcd}\n`);
  return `The slowest files:\n${lines.join('')}`;
}

function cellsOf(row: Row): string[] {
  const { etcd, node, suite, outcome } = row;
  if ('notRun' in outcome) return [etcd, node, suite, '-', '-', '1', '-', outcome.notRun];
  const { passed, failed, skipped } = sumOf([row]);
  return [etcd, node, suite, `${passed}`, `${failed}`, `${skipped}`, outcome.seconds.toFixed(0)];
}

/** The plain last line of a run. */
export function formatSum({ passed, failed, skipped }: Counts): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`;
}
