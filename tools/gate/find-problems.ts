import { filesOf, type Row } from '../test-run/report.ts';

// What fails the gate although no test failed.

/** Each repeated test is a defect, in the test or in the product. A few do not block a change. */
const MOST_REPEATED = 3;

export interface AllowedSkip {
  readonly path: string;
  /** A part of the test's name. */
  readonly name: string;
  readonly reason: string;
}

/** The only tests that the gate may skip. For any other, install what it needs in .ci/run. */
export const ALLOWED_SKIPS: readonly AllowedSkip[] = [
  {
    path: 'test/integration/health/doctor/probe-directory.test.ts',
    name: 'detects reflinks if the file system supports them',
    reason: 'needs a kernel with xfs and loop devices, which the gate cannot install',
  },
];

/**
 * Returns a line for each problem.
 *
 * @param testFiles - All test files of the repository.
 */
export function findProblems(rows: readonly Row[], testFiles: readonly string[]): string[] {
  const ran = filesThatRan(rows);
  const repeated = rows.flatMap(filesOf).flatMap((file) => file.repeated).length;
  return [
    ...testFiles.filter((path) => !ran.has(path)).map((path) => `no test ran in ${path}`),
    ...skipsOf(rows)
      .filter(({ reason }) => reason === undefined)
      .map(({ path, name }) => `skipped, and not in ALLOWED_SKIPS: ${path}: ${name}`),
    ...(repeated > MOST_REPEATED
      ? [`${repeated} tests passed only when they were repeated. The limit is ${MOST_REPEATED}`]
      : []),
  ];
}

/** Returns the paths of the files in which a test passed or failed. */
export function filesThatRan(rows: readonly Row[]): Set<string> {
  const files = rows.flatMap(filesOf).filter(({ passed, failed }) => passed + failed.length > 0);
  return new Set(files.map(({ path }) => path));
}

/** Returns each skipped test, with the reason if the skip is allowed. */
export function skipsOf(rows: readonly Row[]): { path: string; name: string; reason: string | undefined }[] {
  return rows.flatMap(filesOf).flatMap(({ path, skipped }) =>
    skipped.map((name) => ({
      path,
      name,
      reason: ALLOWED_SKIPS.find((allowed) => allowed.path === path && name.includes(allowed.name))?.reason,
    })),
  );
}
