import { Command, InvalidArgumentError } from 'commander';
import { execa } from 'execa';
import { mkdir, readFile } from 'node:fs/promises';
import { availableParallelism, constants } from 'node:os';
import { join, relative } from 'node:path';
import { messageOf } from '../../src/base/errors/agent-error.ts';
import { whyNotBuildable } from '../programs/provide-etcd.ts';
import { whyNoKubernetes } from '../programs/provide-kubernetes.ts';
import { filesOf, formatFailures, formatSum, sumOf } from '../test-run/report.ts';
import { ROOT, type TestOutcome } from '../test-run/run-tests.ts';
import { listTestFiles } from '../test-run/test-files.ts';
import { formatCauses } from './causes.ts';
import { filesThatRan, findProblems, skipsOf } from './find-problems.ts';
import { listJobs, SKIPPED_BY_NPM_TEST, STAGES, withBuild, type Job } from './jobs.ts';
import { runQueue } from './queue.ts';
import {
  costOf,
  formatExpensive,
  formatStages,
  GATE_DIRECTORY,
  hasPassed,
  readResults,
  writeResults,
  writeSum,
  type JobResult,
} from './results.ts';
import { excerptOfLog, runJob } from './run-job.ts';

// `npm run gate` checks the code and runs every test file. .ci/run installs what it needs.

/** A test waits about as long as it computes. */
const SLOTS = 2 * availableParallelism();
const LOGS = join(GATE_DIRECTORY, new Date().toISOString().replaceAll(/[-:]|\.\d+/g, ''));

const PROGRESS_MS = 60_000;

/** The jobs that run, each with the uptime at its start in seconds. */
type Running = Map<Job, number>;

interface Options {
  readonly only?: readonly string[];
  readonly failed?: true;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

function readOptions(): Options {
  const stagesIn = (text: string, earlier: readonly string[] = []): string[] => {
    const names = text.split(',');
    if (names.every((name) => STAGES.some((stage) => stage === name))) return [...earlier, ...names];
    throw new InvalidArgumentError(`The stages are ${STAGES.join(', ')}.`);
  };
  return new Command('npm run gate --')
    .option('--only <stages>', `run only these, with commas between them: ${STAGES.join(', ')}`, stagesIn)
    .option('--failed', 'run only what failed or has not run, and keep the other results')
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
    .parse()
    .opts<Options>();
}

async function requirePrograms(jobs: readonly Job[]): Promise<void> {
  const stages = jobs.map(({ stage }) => stage);
  const problem =
    (stages.includes('build') ? await whyNotBuildable() : undefined) ??
    (stages.includes('kubernetes') ? whyNoKubernetes() : undefined);
  if (problem !== undefined) throw new Error(`The gate cannot run all tests: ${problem}`);
}

function logFileOf({ name }: Job): string {
  return join(LOGS, `${name.replaceAll(/[^\w.]+/g, '-')}.log`);
}

function sayWithTime(text: string): void {
  say(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
}

/** SIGKILL leaves no time for a report. These lines then show what hung, and what had failed. */
function tellProgress(running: Running, ended: () => JobResult[]): void {
  setTimeout(() => {
    const jobs = [...running].map(([{ name }, at]) => `${name} (${(process.uptime() - at).toFixed(0)} s)`);
    const failed = ended().flatMap((result) => (hasPassed(result) ? [] : result.suite));
    sayWithTime(
      `running ${jobs.join(', ')}${failed.length > 0 ? `; failed so far: ${failed.join(', ')}` : ''}`,
    );
    tellProgress(running, ended);
  }, PROGRESS_MS).unref();
}

/** A time limit sends a signal. The running jobs then count as failed, the oldest first. */
function reportOnSignal(running: Running, ended: () => JobResult[]): void {
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => {
      const stopped = [...running].map(([job, at]) => {
        const seconds = process.uptime() - at;
        const error = `had run for ${seconds.toFixed(0)} s when the gate got ${signal}`;
        return resultOf(job, { seconds, files: [], error, details: excerptOfLog(logFileOf(job)) });
      });
      report([...stopped, ...ended()], []);
      process.exit(128 + constants.signals[signal]);
    });
}

/** Prints a line for the job, and its whole output if any attempt failed. */
async function runAndTell(job: Job): Promise<JobResult> {
  const logFile = logFileOf(job);
  const outcome = await runJob(job, logFile).catch((error: unknown) => ({
    seconds: 0,
    files: [],
    error: messageOf(error),
  }));
  const result = resultOf(job, outcome);
  const isRepeated = outcome.files.some(({ repeated }) => repeated.length > 0);
  if (isRepeated || !hasPassed(result)) say(await readFile(logFile, 'utf8').catch(messageOf));
  const [cpu, seconds] = costOf([outcome]);
  sayWithTime(`${hasPassed(result) ? 'ok    ' : 'FAILED'}  ${job.name} (${seconds} s, ${cpu} s of CPU)`);
  return result;
}

function resultOf({ stage, name, etcd = 'system' }: Job, outcome: TestOutcome): JobResult {
  const result = { stage, suite: name, etcd, node: process.versions.node, outcome };
  if (stage !== 'npm-test') return result;
  return {
    ...result,
    outcome: { ...outcome, files: outcome.files.map((file) => ({ ...file, skipped: [] })) },
    incomplete: outcome.files.filter(({ skipped }) => skipped.length > 0).map(({ path }) => path),
  };
}

/** @param expected - The files in which a test must have run. */
function report(results: readonly JobResult[], expected: readonly string[]): void {
  const problems = findProblems(results, expected);
  say(`\n${formatExpensive(results)}\n${formatStages(results)}`);
  say(`${filesThatRan(results).size} of ${listTestFiles().length} test files ran.`);
  for (const { name, reason } of skipsOf(results))
    if (reason !== undefined) say(`skipped: ${name}\n    ${reason}`);
  say(`${results.flatMap(filesOf).flatMap(({ repeated }) => repeated).length} tests were repeated.`);
  process.stdout.write(formatFailures(results));
  for (const problem of problems) say(`failed: ${problem}`);
  const causes = formatCauses(results, problems);
  if (causes.length > 0) say(['', 'Why the gate failed:', ...causes].join('\n'));
  say(`This run took ${process.uptime().toFixed(0)} s. Its output is in ${relative(ROOT, LOGS)}.`);
  const sum = sumOf(results);
  const failed = sum.failed + problems.length;
  const line = formatSum({ ...sum, failed });
  writeSum(line);
  say(line);
  if (failed > 0) process.exitCode = 1;
}

async function main({ only, failed }: Options): Promise<void> {
  const chosen = listJobs(listTestFiles()).filter(({ stage }) => only?.includes(stage) ?? true);
  const results = new Map(readResults().map((result) => [result.suite, result]));
  const passed = new Set([...results.values()].filter(hasPassed).map(({ suite }) => suite));
  const jobs = withBuild(chosen.filter(({ name }) => failed !== true || !passed.has(name)));
  await requirePrograms(jobs);
  for (const { name } of jobs) results.delete(name);
  writeResults([...results.values()]);
  await mkdir(LOGS, { recursive: true });
  say(`Jobs to run: ${jobs.length}, up to ${SLOTS} at once.`);
  const running: Running = new Map();
  const ended = (): JobResult[] =>
    [...new Set([...chosen, ...jobs])].flatMap(({ name }) => results.get(name) ?? []);
  tellProgress(running, ended);
  reportOnSignal(running, ended);
  let begun = 0;
  await runQueue(jobs, SLOTS, async (job) => {
    begun += 1;
    const incomplete = [...results.values()].flatMap((result) => result.incomplete ?? []);
    const words = job.name === SKIPPED_BY_NPM_TEST ? incomplete : job.words;
    if (words.length === 0) return true;
    running.set(job, process.uptime());
    const result = await runAndTell({ ...job, words });
    running.delete(job);
    writeResults([...results.set(job.name, result).values()]);
    return hasPassed(result);
  });
  if (begun < jobs.length)
    say(`${jobs.length - begun} jobs did not run. To continue: npm run gate -- --failed`);
  report(ended(), begun < jobs.length ? [] : await expectedFiles(only === undefined ? undefined : chosen));
}

/** The whole gate asks git, so that it also notices a file that is in no stage. */
async function expectedFiles(part: readonly Job[] | undefined): Promise<string[]> {
  if (part !== undefined) return part.flatMap(({ runner, words }) => (runner === 'vitest' ? words : []));
  return (await execa('git', ['ls-files', '*.test.ts'], { cwd: ROOT, lines: true })).stdout;
}

try {
  await main(readOptions());
} catch (error) {
  say(messageOf(error));
  say(formatSum({ passed: 0, failed: 1, skipped: 0 }));
  process.exitCode = 1;
}
