import { constants } from 'node:os';
import { stripVTControlCharacters } from 'node:util';
import { failuresOf, type Row } from '../test-run/report.ts';

// Says why the gate failed, in few lines: a CI service often shows only the last 40. Pure.

/** Leaves room for the last lines of the gate and of .ci/run. */
const MOST_LINES = 32;
/** Each of them has at least its name, its error and two more lines. */
const MOST_CAUSES = 7;
const COLUMNS = 240;
const EXCERPT = { errors: 4, last: 10 };

/** Of JavaScript, and of a crash of Node itself. */
const STACK_FRAME = /^\s*(at .*(:\d+|<anonymous>|index \d+)\)?$|❯ .*:\d+:\d+$|\d+: 0x)/;
const ERROR_LINE = /^\s*(\w*Error\b|FATAL|E: |Err:|npm error )|\berror\b(:| TS| {2})/;

/** Returns the end of a program's output, and before it the first errors that the end lacks. */
export function excerptOf(output: string): string[] {
  const lines = stripVTControlCharacters(output)
    .split(/[\r\n]+/)
    .filter((line) => /\w/.test(line) && !STACK_FRAME.test(line));
  const last = lines.slice(-EXCERPT.last);
  const errors = new Set(lines.filter((line) => ERROR_LINE.test(line) && !last.includes(line)));
  return [...[...errors].slice(0, EXCERPT.errors), ...last].map((line) => line.slice(0, COLUMNS));
}

/** Names the signal that ended a process. A shell reports it as 128 plus its number. */
export function killOf(end: {
  readonly exitCode?: number | undefined;
  readonly signal?: string | undefined;
}): string | undefined {
  const signal =
    end.signal ?? Object.entries(constants.signals).find(([, number]) => 128 + number === end.exitCode)?.[0];
  if (signal === undefined) return undefined;
  return `killed by ${signal}${signal === 'SIGKILL' ? ', for example for lack of memory' : ''}`;
}

/**
 * Returns at most 32 lines. The first failure of each job comes first, because later failures and
 * the problems often follow from it.
 *
 * @param problems - What fails the gate although no test failed.
 */
export function formatCauses(rows: readonly Row[], problems: readonly string[]): string[] {
  const ofJobs = rows.map((row) =>
    failuresOf(row).map(({ name, error, details = [] }) => [
      `failed: ${name === row.suite ? name : `${row.suite}: ${name}`}`,
      ...[error, ...details].map((line) => `    ${line}`),
    ]),
  );
  const all = [
    ...ofJobs.flatMap((failures) => failures.slice(0, 1)),
    ...ofJobs.flatMap((failures) => failures.slice(1)),
    ...problems.map((problem) => [`failed: ${problem}`]),
  ];
  const shown = all.slice(0, MOST_CAUSES);
  const more = all.length > shown.length ? [`${all.length - shown.length} more failures stand above.`] : [];
  const cutTo = (count: number): string[] => [...shown.flatMap((lines) => shortened(lines, count)), ...more];
  let count = MOST_LINES;
  while (cutTo(count).length > MOST_LINES) count -= 1;
  return cutTo(count).map((line) => line.slice(0, COLUMNS));
}

/** Keeps the last line, because a program often ends with its cause. */
function shortened(lines: readonly string[], count: number): readonly string[] {
  return lines.length <= count ? lines : [...lines.slice(0, count - 1), ...lines.slice(-1)];
}
