import { execa } from 'execa';
import { messageOf } from '../../src/base/agent-error.ts';
import { builtEtcd, provideS3Server, systemEtcd, whyNotBuildable } from '../programs/provide-etcd.ts';
import { provideKubernetes, whyNoKubernetes } from '../programs/provide-kubernetes.ts';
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
/** It compares names, which do not depend on the release of etcd. */
const NAMES = 'test/scenes/released-interface.test.ts';
const RESTORE = 'test/scenes/lost-quorum.test.ts';

/** What also runs on 3.6, which most clusters use. */
const ON_MAIN_RELEASE = ['test/scenes', ...FORMATS, '--exclude', UPGRADE, '--exclude', NAMES];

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

async function runRow(etcd: string, suite: string, run: TestRun): Promise<Row> {
  const outcome = await stage(`etcd ${etcd}: ${suite}`, () => runTests({ ...run, repeatsFailed: true }));
  return { etcd, node: process.versions.node, suite, outcome };
}

async function runOnOtherRelease(minor: string, suite: string, args: readonly string[]): Promise<Row> {
  const etcd = await builtEtcd(minor);
  if ('missing' in etcd) throw new Error(`etcd ${etcd.version} is missing: ${etcd.missing}`);
  return await runRow(etcd.version, suite, { args, etcdDirectory: etcd.directory });
}

async function runProject(name: string, options: Omit<TestRun, 'args'> = {}): Promise<Row> {
  return await runRow((await systemEtcd()).version, name, { args: ['--project', name], ...options });
}

/** Checks the code, builds the programs, and makes and tests the packages. Each alone would leave a core idle. */
async function checkAndBuild(): Promise<Row[]> {
  const problem = (await whyNotBuildable()) ?? whyNoKubernetes();
  if (problem !== undefined) throw new Error(`The gate cannot run all tests: ${problem}`);
  await stage('build', () => npmRun('build'));
  const providePrograms = async (): Promise<void> => {
    await stage('etcd', () => npmRun('etcd:build'));
    await stage('S3 server', provideS3Server);
    await stage('Kubernetes', provideKubernetes);
  };
  const packages = runProject('package', { isBesideAnother: true });
  await together<unknown>([
    stage('checks of the code', () => npmRun('check:code')),
    providePrograms(),
    packages,
  ]);
  return [await packages];
}

/** Runs what starts several clusters at once. The tests on hosts mostly wait for systemd, so they run beside it. */
async function runHeavyTests(): Promise<Row[]> {
  const onLoopback = async (): Promise<Row[]> => [
    await runProject('cluster', { hidesProcesses: true }),
    await runProject('integration'),
    await runOnOtherRelease('3.6', 'scenes, file formats', ON_MAIN_RELEASE),
  ];
  const onHosts = async (): Promise<Row[]> => [await runProject('hosts', { isBesideAnother: true })];
  return (await together([onLoopback(), onHosts()])).flat();
}

/**
 * Runs the tests on Kubernetes, whose control plane gives up if it waits too long for a core. Beside them runs only
 * what starts one cluster at a time, and would leave a core idle.
 *
 * @param incomplete - The files in which `npm test` skipped a test, because a program was missing.
 */
async function runLightTests(incomplete: readonly string[]): Promise<Row[]> {
  const onLoopback = async (): Promise<Row[]> => {
    const rows = [await runProject('disasters', { hidesProcesses: true })];
    for (const minor of ['3.5', '3.7']) rows.push(await runOnOtherRelease(minor, 'restore', [RESTORE]));
    if (incomplete.length > 0)
      rows.push(await runRow((await systemEtcd()).version, 'skipped by npm test', { args: incomplete }));
    return rows;
  };
  const onHosts = async (): Promise<Row[]> => [await runProject('kubernetes', { isBesideAnother: true })];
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
  const rows = [
    first.row,
    ...(await checkAndBuild()),
    ...(await runHeavyTests()),
    ...(await runLightTests(first.incomplete)),
  ];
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
