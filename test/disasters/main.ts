import { access } from 'node:fs/promises';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../src/base/errors/agent-error.ts';
import { median } from '../../tools/bench/paired-rounds.ts';
import { builtEtcd } from '../../tools/programs/provide-etcd.ts';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { logScenarioOf, scenarioOf } from './generate.ts';
import { refusesTooMany, sumOf, tallyLines } from './log/surprises/tally.ts';
import { cleanUp, hasFailed, play, reportOf, type Result } from './play.ts';
import { scenarioLines, type LogScenario, type Scenario } from './scenario.ts';

const USAGE = `npm run disasters -- --seeds 1-30,77 [--etcd 3.6] [--program DIR] [--jobs N] [--list] [--verbose]
  --etcd     pinned releases or \`system\`, separated by commas (default: the etcd of the other tests)
  --spread   with --etcd: play each seed on one of the releases, not on all
  --log      on: the same disasters with the log. Or one of the log: all-lost, any-point,
             surprises or damage
  --seconds  with --log: how long the clients write
  --points   with --log any-point: the number of random revisions and times
  --program  another built checkout (default: this one)
  --list     print the steps, and play nothing
  --verbose  print the transcript of each run, not only of those that fail`;

/** For the median of the runs on one release. */
const MOST_LOSS_SECONDS = 3;

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

function seedsOf(text: string): number[] {
  return text.split(',').flatMap((part) => {
    const [, from = NaN, to = from] = /^(\d+)(?:-(\d+))?$/.exec(part) ?? [];
    const length = Number(to) - Number(from) + 1;
    if (!(length > 0)) throw new Error(`--seeds needs numbers or ranges\n${USAGE}`);
    return Array.from({ length }, (_, index) => Number(from) + index);
  });
}

function resultLine({ scenario, violations, labFailure, ends, seconds }: Result): string {
  const checks = [...new Set(violations.map(({ check }) => check))].sort();
  const verdict =
    checks.length > 0 ? `VIOLATED ${checks.join(',')}` : labFailure === undefined ? 'ok' : 'LAB FAILURE';
  return `seed ${scenario.seed}: ${verdict} (${seconds.toFixed(0)} s) ${titleOf(scenario)}: ${ends.join(', ')}`;
}

function titleOf(scenario: Scenario | LogScenario): string {
  const cluster = `${scenario.login}${scenario.isOld ? ', old' : ''}`;
  if ('log' in scenario) return `${scenario.choices.join(' + ') || scenario.log}, ${cluster}`;
  const faults = scenario.disaster.filter((step) => 'hosts' in step).map(({ kind }) => kind);
  return `${scenario.members} members, ${cluster}, ${faults.join(' + ')}`;
}

/** Prints the loss of the runs that measured one. Returns whether it is within the limit. */
function sayLoss(results: readonly Result[]): boolean {
  const losses = results.flatMap(({ lossSeconds }) => lossSeconds ?? []);
  if (losses.length === 0) return true;
  const [middle, worst] = [median(losses), Math.max(...losses)];
  say(
    `loss in ${losses.length} runs: median ${middle.toFixed(2)} s (limit ${MOST_LOSS_SECONDS} s), worst ${worst.toFixed(2)} s`,
  );
  return middle <= MOST_LOSS_SECONDS;
}

/** Prints the totals of the runs that counted points. Too many refusals are a failure. */
function sayPoints(results: readonly Result[]): void {
  const tallies = results.flatMap(({ tally }) => tally ?? []);
  if (tallies.length === 0) return;
  const sum = sumOf(tallies);
  const title = `== ${results.length} runs, ${tallies.length} played to their end, ${results.filter(hasFailed).length} failed`;
  say([title, ...tallyLines(sum)].join('\n'));
  if (refusesTooMany(sum)) process.exitCode = 1;
}

function summaryOf(results: readonly Result[]): string {
  const seeds = (isChosen: (result: Result) => boolean): string => {
    const chosen = results.filter(isChosen).map(({ scenario }) => scenario.seed);
    return chosen.length === 0 ? 'none' : chosen.sort((a, b) => a - b).join(',');
  };
  const mean = results.reduce((sum, { seconds }) => sum + seconds, 0) / results.length;
  return [
    `${results.length} runs, ${results.filter(hasFailed).length} failed, ${mean.toFixed(0)} s for each`,
    ...[1, 2, 3, 4, 5, 6, 7, 8, 9].map(
      (number) =>
        `seeds that violate check ${number}: ${seeds(({ violations }) => violations.some(({ check }) => check === number))}`,
    ),
    `seeds with a lab failure: ${seeds(({ labFailure }) => labFailure !== undefined)}`,
  ].join('\n');
}

async function useEtcd(minor: string): Promise<void> {
  delete process.env['LIFEBOAT_ETCD_BIN'];
  if (minor === 'system') return;
  const etcd = await builtEtcd(minor);
  if ('missing' in etcd) throw new Error(`etcd ${etcd.version} is missing: ${etcd.missing}`);
  process.env['LIFEBOAT_ETCD_BIN'] = etcd.directory;
}

interface Series {
  readonly scenarios: readonly (Scenario | LogScenario)[];
  /** For each job, what ends its hosts. */
  readonly lanes: readonly AsyncDisposable[][];
  readonly program: string;
  readonly isVerbose: boolean;
  readonly interrupted: AbortSignal;
}

/** etcd outlives its agent, so Ctrl-C must end it. */
function endOnSignals(lanes: Series['lanes']): AbortSignal {
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => {
      interrupted.abort();
      Promise.allSettled(lanes.map(cleanUp)).then(() => process.exit(130), say);
    });
  }
  return interrupted.signal;
}

/** Each job takes the next scenario when it is free. `options` repeat a run. */
async function playAll(series: Series, options: string): Promise<Result[]> {
  const { scenarios, lanes, program, isVerbose, interrupted } = series;
  const queue = [...scenarios];
  const results: Result[] = [];
  await Promise.all(
    lanes.map(async (cleanups) => {
      for (let next = queue.shift(); next !== undefined && !interrupted.aborted; next = queue.shift()) {
        const result = await play(next, { program, cleanups });
        results.push(result);
        say(resultLine(result));
        if (isVerbose || hasFailed(result)) say(reportOf(result, options).replaceAll(/^/gm, '    '));
      }
    }),
  );
  say(summaryOf(results));
  if (!sayLoss(results) || results.some(hasFailed)) process.exitCode = 1;
  return results;
}

function countOf(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${option} needs a number from 1\n${USAGE}`);
  return Number(text);
}

function scenariosOf(
  values: Partial<Record<'log' | 'seconds' | 'points', string>> & { seeds: string },
): Series['scenarios'] {
  const { log } = values;
  const seeds = seedsOf(values.seeds);
  if (log === undefined) return seeds.map(scenarioOf);
  if (log === 'on') return seeds.map((seed) => ({ ...scenarioOf(seed), hasLog: true }));
  if (log !== 'all-lost' && log !== 'any-point' && log !== 'surprises' && log !== 'damage')
    throw new Error(`--log needs on, all-lost, any-point, surprises or damage\n${USAGE}`);
  const sizes = { seconds: countOf('seconds', values.seconds), points: countOf('points', values.points) };
  return seeds.map((seed) => logScenarioOf(seed, log, sizes));
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '' },
      etcd: { type: 'string' },
      log: { type: 'string' },
      seconds: { type: 'string' },
      points: { type: 'string' },
      program: { type: 'string' },
      jobs: { type: 'string' },
      spread: { type: 'boolean', default: false },
      list: { type: 'boolean', default: false },
      verbose: { type: 'boolean', default: false },
    },
  });
  const scenarios = scenariosOf(values);
  const lanes = Array.from({ length: countOf('jobs', values.jobs) ?? 1 }, (): AsyncDisposable[] => []);
  if (values.list) {
    for (const one of scenarios) say([`seed ${one.seed}`, ...scenarioLines(one)].join('\n  '));
    return;
  }
  const program = values.program === undefined ? LIFEBOAT : resolve(values.program, 'dist', 'main.js');
  await access(program);
  const series = { scenarios, lanes, program, isVerbose: values.verbose, interrupted: endOnSignals(lanes) };
  const options = values.program === undefined ? '' : ` --program ${values.program}`;
  if (values.etcd === undefined) {
    sayPoints(await playAll(series, options));
    return;
  }
  const minors = values.etcd.split(',');
  const results: Result[] = [];
  for (const [place, minor] of minors.entries()) {
    const own = scenarios.filter(({ seed }) => !values.spread || seed % minors.length === place);
    if (own.length === 0) continue;
    say(`== etcd ${minor}`);
    await useEtcd(minor);
    results.push(...(await playAll({ ...series, scenarios: own }, ` --etcd ${minor}${options}`)));
  }
  sayPoints(results);
}

try {
  await main();
} catch (error) {
  say(messageOf(error));
  process.exitCode = 2;
}
