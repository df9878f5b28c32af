import { access } from 'node:fs/promises';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../src/base/agent-error.ts';
import { builtEtcd } from '../../tools/programs/provide-etcd.ts';
import { LIFEBOAT } from '../support/lab-cluster.ts';
import { scenarioOf } from './generate.ts';
import { cleanUp, hasFailed, play, reportOf, type Result } from './play.ts';
import { scenarioLines } from './scenario.ts';

const USAGE = `npm run disasters -- --seeds 1-30,77 [--etcd 3.6] [--program DIR] [--jobs N] [--list] [--verbose]
  --etcd     a pinned release (default: the etcd of the other tests)
  --program  another built checkout (default: this one)
  --list     print the steps, and play nothing
  --verbose  print the transcript of each run, not only of those that fail`;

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
  const faults = scenario.disaster.filter((step) => 'hosts' in step).map(({ kind }) => kind);
  const what = `${scenario.members} members, ${scenario.login}, ${faults.join(' + ')}`;
  return `seed ${scenario.seed}: ${verdict} (${seconds.toFixed(0)} s) ${what}: ${ends.join(', ')}`;
}

function summaryOf(results: readonly Result[]): string {
  const seeds = (isChosen: (result: Result) => boolean): string => {
    const chosen = results.filter(isChosen).map(({ scenario }) => scenario.seed);
    return chosen.length === 0 ? 'none' : chosen.sort((a, b) => a - b).join(',');
  };
  const mean = results.reduce((sum, { seconds }) => sum + seconds, 0) / results.length;
  return [
    `${results.length} runs, ${results.filter(hasFailed).length} failed, ${mean.toFixed(0)} s for each`,
    ...[1, 2, 3, 4, 5].map(
      (number) =>
        `seeds that violate check ${number}: ${seeds(({ violations }) => violations.some(({ check }) => check === number))}`,
    ),
    `seeds with a lab failure: ${seeds(({ labFailure }) => labFailure !== undefined)}`,
  ].join('\n');
}

async function useEtcd(minor: string): Promise<void> {
  const etcd = await builtEtcd(minor);
  if ('missing' in etcd) throw new Error(`etcd ${etcd.version} is missing: ${etcd.missing}`);
  process.env['LIFEBOAT_ETCD_BIN'] = etcd.directory;
}

/** Each job takes the next seed when it is free. etcd outlives its agent, so Ctrl-C must end it. */
async function playAll(
  seeds: readonly number[],
  { jobs, program }: { jobs: number; program: string },
  onResult: (result: Result) => void,
): Promise<void> {
  const queue = [...seeds];
  const lanes = Array.from({ length: jobs }, (): AsyncDisposable[] => []);
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => {
      queue.length = 0;
      Promise.allSettled(lanes.map(cleanUp)).then(() => process.exit(130), say);
    });
  }
  await Promise.all(
    lanes.map(async (cleanups) => {
      for (let seed = queue.shift(); seed !== undefined; seed = queue.shift())
        onResult(await play(scenarioOf(seed), { program, cleanups }));
    }),
  );
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '' },
      etcd: { type: 'string' },
      program: { type: 'string' },
      jobs: { type: 'string', default: '1' },
      list: { type: 'boolean', default: false },
      verbose: { type: 'boolean', default: false },
    },
  });
  const seeds = seedsOf(values.seeds);
  const jobs = Number(values.jobs);
  if (!Number.isInteger(jobs) || jobs < 1) throw new Error(`--jobs needs a number from 1\n${USAGE}`);
  if (values.list) {
    for (const seed of seeds) say([`seed ${seed}`, ...scenarioLines(scenarioOf(seed))].join('\n  '));
    return;
  }
  if (values.etcd !== undefined) await useEtcd(values.etcd);
  const program = values.program === undefined ? LIFEBOAT : resolve(values.program, 'dist', 'main.js');
  await access(program);
  const options = (['etcd', 'program'] as const).map((name) =>
    values[name] === undefined ? '' : ` --${name} ${values[name]}`,
  );
  const results: Result[] = [];
  await playAll(seeds, { jobs, program }, (result) => {
    results.push(result);
    say(resultLine(result));
    if (values.verbose || hasFailed(result))
      say(reportOf(result, options.join('')).replaceAll(/^/gm, '    '));
  });
  say(summaryOf(results));
  if (results.some(hasFailed)) process.exitCode = 1;
}

try {
  await main();
} catch (error) {
  say(messageOf(error));
  process.exitCode = 2;
}
