import { execa } from 'execa';
import { messageOf } from '../../src/base/agent-error.ts';
import { builtEtcd, provideS3Server, systemEtcd, whyNotBuildable } from '../programs/provide-etcd.ts';
import {
  filesOf,
  formatFailures,
  formatSlowest,
  formatSum,
  formatTable,
  sumOf,
  type Row,
} from '../test-run/report.ts';
import { readReport, runTests, type TestRun } from '../test-run/run-tests.ts';
import { filesThatRan, findProblems, skipsOf } from './find-problems.ts';

// `npm run gate -- REPORT STATUS SECONDS`: .ci/run calls it after it has installed the packages. It
// checks the code and runs every test file. The arguments are the report, the exit status and the
// duration of `npm test`, which ran before.

/** They read and write the files of etcd, whose content depends on its release. */
const FORMATS = ['test/integration/etcd/data-directory', 'test/integration/health/member-data'];
/** It begins on 3.4, and upgrades to all other releases by itself. */
const UPGRADE = 'test/integration/etcd/data-directory/upgrade.test.ts';
const RESTORE = 'test/scenes/lost-quorum.test.ts';

/** What also runs on releases other than the system's. Most clusters use 3.6. */
const ON_OTHER_RELEASES = [
  { minor: '3.6', suite: 'scenes, file formats', args: ['test/scenes', ...FORMATS, '--exclude', UPGRADE] },
  { minor: '3.5', suite: 'restore', args: [RESTORE] },
  { minor: '3.7', suite: 'restore', args: [RESTORE] },
];

const started = performance.now();

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Says when a stage begins, and what it took. */
async function stage<T>(name: string, run: () => Promise<T>): Promise<T> {
  const from = performance.now();
  say(`\n== ${name} (at ${secondsSince(started)} s)`);
  try {
    return await run();
  } finally {
    say(`== ${name}: ${secondsSince(from)} s`);
  }
}

function secondsSince(from: number): string {
  return ((performance.now() - from) / 1000).toFixed(0);
}

/** @throws {Error} with its exit status when it fails. */
async function npmRun(...args: string[]): Promise<void> {
  await execa('npm', ['run', '--silent', ...args], { stdin: 'ignore', stdout: 'inherit', stderr: 'inherit' });
}

/** Like `Promise.all`, but waits for all work, so that no process outlives a failed gate. */
async function together<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return await Promise.all(work);
}

async function checkAndBuild(): Promise<void> {
  const problem = await whyNotBuildable();
  if (problem !== undefined) throw new Error(`The gate cannot run all tests: ${problem}`);
  const build = async (): Promise<void> => {
    await stage('build', () => npmRun('build'));
    await stage('etcd', () => npmRun('etcd:build'));
    await stage('S3 server', provideS3Server);
  };
  await together([stage('checks of the code', () => npmRun('check:code')), build()]);
}

async function runRow(etcd: string, suite: string, run: TestRun): Promise<Row> {
  const outcome = await stage(`etcd ${etcd}: ${suite}`, () => runTests({ ...run, repeatsFailed: true }));
  return { etcd, node: process.versions.node, suite, outcome };
}

async function runOnOtherRelease({ minor, suite, args }: (typeof ON_OTHER_RELEASES)[number]): Promise<Row> {
  const etcd = await builtEtcd(minor);
  if ('missing' in etcd) throw new Error(`etcd ${etcd.version} is missing: ${etcd.missing}`);
  return await runRow(etcd.version, suite, { args, etcdDirectory: etcd.directory });
}

/**
 * Runs all that `npm test` did not. The tests on hosts run one at a time and mostly wait for systemd,
 * so they run beside the others.
 *
 * @param incomplete - The files in which `npm test` skipped a test, because a program was missing.
 */
async function runOtherTests(incomplete: readonly string[]): Promise<Row[]> {
  const { version } = await systemEtcd();
  const project = (name: string, isBesideAnother = false): Promise<Row> =>
    runRow(version, name, { args: ['--project', name], isBesideAnother });
  const onLoopback = async (): Promise<Row[]> => {
    const rows = [await project('cluster'), await project('integration'), await project('disasters')];
    if (incomplete.length > 0) rows.push(await runRow(version, 'skipped by npm test', { args: incomplete }));
    for (const release of ON_OTHER_RELEASES) rows.push(await runOnOtherRelease(release));
    return rows;
  };
  // The first makes the packages that the second installs.
  const onHosts = async (): Promise<Row[]> => [await project('package', true), await project('hosts', true)];
  return (await together([onLoopback(), onHosts()])).flat();
}

/** Returns the row of `npm test` without its skipped tests, and the files that must run again for them. */
async function readFirstRun([report = '', status = '1', seconds = '0']: readonly string[]): Promise<{
  row: Row;
  incomplete: string[];
}> {
  const { files, ...rest } = await readReport(report, Number(status));
  const outcome = {
    ...rest,
    seconds: Number(seconds),
    files: files.map((file) => ({ ...file, skipped: [] })),
  };
  return {
    row: { etcd: '(Debian)', node: process.versions.node, suite: 'npm test', outcome },
    incomplete: files.filter(({ skipped }) => skipped.length > 0).map(({ path }) => path),
  };
}

async function main(): Promise<void> {
  const first = await readFirstRun(process.argv.slice(2));
  await checkAndBuild();
  const rows = [first.row, ...(await runOtherTests(first.incomplete))];
  const { stdout: testFiles } = await execa('git', ['ls-files', '*.test.ts'], { lines: true });
  const problems = findProblems(rows, testFiles);

  say(`\n${formatSlowest(rows)}\n${formatTable(rows)}`);
  say(`${filesThatRan(rows).size} of ${testFiles.length} test files ran.`);
  for (const { name, reason } of skipsOf(rows))
    if (reason !== undefined) say(`skipped: ${name}\n    ${reason}`);
  say(`${rows.flatMap(filesOf).flatMap(({ repeated }) => repeated).length} tests were repeated.`);
  process.stdout.write(formatFailures(rows));
  for (const problem of problems) say(`failed: ${problem}`);
  say(`Without npm test and the installation, the gate took ${secondsSince(started)} s.`);
  const sum = sumOf(rows);
  const failed = sum.failed + problems.length;
  say(formatSum({ ...sum, failed }));
  if (failed > 0) process.exitCode = 1;
}

try {
  await main();
} catch (error) {
  say(messageOf(error));
  say(formatSum({ passed: 0, failed: 1, skipped: 0 }));
  process.exitCode = 1;
}
