import { execa } from 'execa';
import { builtEtcd, provideS3Server, systemEtcd } from '../programs/provide-etcd.ts';
import { formatFailures, formatSum, formatTable, sumOf, type Row } from '../matrix/report.ts';
import { readReport, runTests, type TestRun } from '../matrix/run-tests.ts';

// `npm run gate -- REPORT STATUS`: .ci/run calls it when the machine has everything. Checks the code, then runs all tests
// on the system's etcd, the scenes and the tests of file formats on 3.6 too, and a restore on each other release.
// REPORT and STATUS: the JSON report and the exit status of `npm test`, which ran before.

/** `npm test` ran the unit tests. It skipped some contract tests, because programs such as systemd were missing. */
const SUITES = ['contract', 'integration', 'cluster'];
const NEWEST_IN_USE = '3.6';
const OTHERS = ['3.5', '3.7'];
/** Every test that starts etcd imports this file, directly or through others. */
const ETCD_AT_HAND = 'test/support/etcd/etcd-binaries.ts';
const RESTORES = ['test/scenes/lost-quorum.test.ts'];

/** They read and write the files of etcd, whose content depends on its release. */
const FORMATS = ['test/integration/restored-member', 'test/integration/member-data'];

/** They take minutes. `npm run test:matrix` and `npm run test:hosts` run them. */
const LONG_CLUSTER_TESTS = `
  agent clock cluster-status copies dead-members doctor hanging-snapshots hooks joining login
  mixed-cluster monitoring mounts never-down offline-lineage offsite-faults peer-copies proposals
  rejoin release reload revision-bump rival-clusters shapes small-disk takeover test-restores undo
  web-page wiped-hosts wrong-settings
`;
const LONG_TESTS = [
  ...LONG_CLUSTER_TESTS.trim()
    .split(/\s+/)
    .map((name) => `cluster/${name}`),
  'hosts/first-backup',
  'hosts/init',
  'hosts/unit-hold',
  'hosts/unit-rights',
  'hosts/wrong-unit',
  'integration/backup/hanging-share',
  'integration/mvcc/mutations',
  'integration/offsite/copies',
  'integration/offsite/keep-copy-new',
  'integration/offsite/prune-copies',
  'integration/offsite/prune-killed',
  'integration/restore/undo-steps',
  'integration/sealing/sealed-file',
].flatMap((name) => ['--exclude', `test/${name}.test.ts`]);

const started = performance.now();
const skippedTests = new Set<string>();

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

async function runRow(etcd: string, suite: string, run: TestRun): Promise<Row> {
  // Two rows share two cores, and a test can then exceed its time limit. The report names repeated tests.
  const outcome = await stage(`etcd ${etcd}: ${suite}`, () => runTests({ ...run, repeatsFailed: true }));
  for (const name of outcome.skippedTests) skippedTests.add(name);
  return { etcd, node: process.versions.node, suite, outcome };
}

async function onBuilt(minor: string, suite: string, run: TestRun): Promise<Row> {
  const etcd = await builtEtcd(minor);
  if (!('missing' in etcd))
    return await runRow(etcd.version, suite, { ...run, etcdDirectory: etcd.directory });
  say(`skipped: ${suite} on etcd ${etcd.version}: ${etcd.missing}`);
  return { etcd: etcd.version, node: process.versions.node, suite, outcome: { notRun: etcd.missing } };
}

/** Two rows of stages at once: what meets processes waits more than it computes. */
async function runAllTests(): Promise<Row[]> {
  const { version } = await systemEtcd();
  const ends = await Promise.allSettled([runSuites(version), runBesideSuites(version)]);
  return ends.flatMap((end) => {
    if (end.status === 'rejected') throw end.reason;
    return end.value;
  });
}

async function runSuites(version: string): Promise<Row[]> {
  const everything = { args: ['run', ...projects(SUITES), ...LONG_TESTS] };
  return [
    await runRow(version, SUITES.join(', '), everything),
    await onBuilt(NEWEST_IN_USE, 'scenes', meetingEtcd('scenes')),
    await onBuilt(NEWEST_IN_USE, 'file formats', { args: ['run', ...FORMATS, ...projects(['integration'])] }),
  ];
}

async function runBesideSuites(version: string): Promise<Row[]> {
  const isBesideAnother = true;
  // The first makes the packages that the second installs.
  const rows = [
    await runRow(version, 'package', { args: ['run', ...projects(['package'])], isBesideAnother }),
    await runRow(version, 'hosts', { args: ['run', ...projects(['hosts']), ...LONG_TESTS], isBesideAnother }),
  ];
  const restores = { args: ['run', ...RESTORES], isBesideAnother };
  for (const minor of OTHERS) rows.push(await onBuilt(minor, 'restore', restores));
  return rows;
}

function meetingEtcd(project: string): TestRun {
  return { args: ['related', ETCD_AT_HAND, ...projects([project])] };
}

function projects(names: readonly string[]): string[] {
  return names.flatMap((name) => ['--project', name]);
}

/** Two things at once, which is what the smallest machine has cores for. */
async function checkAndBuild(): Promise<void> {
  const made = async (): Promise<void> => {
    await stage('build', () => npmRun('build'));
    await stage('etcd', () => Promise.all([NEWEST_IN_USE, ...OTHERS].map(builtEtcd)));
    await stage('S3 server', provideS3Server);
  };
  const ends = await Promise.allSettled([stage('checks of the code', () => npmRun('check:code')), made()]);
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
}

/** The row of `npm test`, which ran on a machine without etcd and without any of our files. */
async function firstRun([report = '', status = '1']: readonly string[]): Promise<Row> {
  const outcome = { ...(await readReport(report, Number(status))), seconds: 0 };
  return { etcd: 'Debian', node: process.versions.node, suite: 'npm test', outcome };
}

async function main(): Promise<void> {
  const first = await firstRun(process.argv.slice(2));
  await checkAndBuild();
  const rows = [first, ...(await runAllTests())];
  for (const name of skippedTests) say(`skipped: ${name}`);
  const sum = sumOf(rows);
  say(
    `\n${formatTable(rows)}\n${formatFailures(rows)}All of it took ${secondsSince(started)} s.\n${formatSum(sum)}`,
  );
  if (sum.failed > 0 || sum.passed === 0) process.exitCode = 1;
}

try {
  await main();
} catch (error) {
  say(error instanceof Error ? error.message : String(error));
  say(formatSum({ passed: 0, failed: 1, skipped: 0 }));
  process.exitCode = 1;
}
