import { execa } from 'execa';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LabCluster } from '../../test/support/lab-cluster.ts';
import { AvailabilityProbe } from './availability-probe.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { planHandCluster, type HandCluster } from './hand-cluster.ts';
import { ETCD_FLAGS, startInstalled } from './installed-lab.ts';
import { putKubernetesObjects } from './kubernetes-objects.ts';
import { packagedNode } from './packaged-node.ts';
import { enterPageCache } from './page-cache.ts';
import { measurePairs, median, timed, type Sides } from './paired-rounds.ts';
import { ownCpuMs } from './process-cpu.ts';
import { peakRssMib, resetPeakRss } from './process-memory.ts';
import { ORDINARY_PUTS_PER_SECOND, ordinaryPut, SameKeysLoad } from './same-keys-load.ts';
import { settleDisk } from './save-benchmark.ts';

const HOSTS = 3;
/** From the loss to the first command. The survivor has noticed by then that it has no leader. */
const OPERATOR_ARRIVES_MS = 6000;
/** What `status --all` may take longer than a Node that does nothing. */
const STATUS_LIMIT_MS = 700;
const STATUS_RUNS_PER_ROUND = 2;
/** Longer than an agent keeps the thread of an earlier command. */
const STATUS_PAUSE_MS = 3500;

/** What the log may add if no client wrote after the snapshot. */
const LOG_LIMIT = 1.15;
const QUIET = { seconds: 4, cpuMsPerSecond: 150 };
const BUSY_SECONDS = 600;

interface Case {
  /** Runs just before the loss. */
  readonly prepare: (lab: LabCluster) => Promise<unknown>;
  readonly planOptions?: readonly string[];
}

const CASES = {
  unchanged: { prepare: save },
  snapshot: { prepare: (lab) => save(lab).then(() => write(lab)) },
  survivor: {
    prepare: write,
    planOptions: ['--from-member', 'h1', '--skip-hash-check', '--reason', 'benchmark'],
  },
  writes: {
    prepare: async (lab) => {
      await save(lab);
      using load = new SameKeysLoad([lab.host(0).clientUrl], ordinaryPut);
      await load.write(BUSY_SECONDS * ORDINARY_PUTS_PER_SECOND);
    },
  },
} as const satisfies Record<string, Case>;

type CaseName = keyof typeof CASES;

export interface RecoveryRun extends Omit<BenchmarkRun, 'sizeMib'> {
  readonly name: string;
  readonly objects: number;
  /** The cases to run, with their limits as multiples of the script's time. */
  readonly limits: Readonly<Partial<Record<CaseName, number>>>;
}

interface Recovered {
  readonly wallMs: number;
  readonly planMs: number;
  /** Of the largest agent. */
  readonly peakRssMib: number;
}

/**
 * Measures all that an operator waits for after two of three members are lost: from the start of
 * `restore plan` to the end of `restore run`, with the settings of `init`. Compares it with etcd's
 * procedure as a script, which starts from a snapshot on the first host and checks only the hash of
 * the file.
 */
export async function benchmarkRecovery(run: RecoveryRun): Promise<readonly BenchmarkResult[]> {
  const { name, objects, limits, directory, say } = run;
  const node = await packagedNode(directory);
  await using lab = await startInstalled({ hosts: HOSTS, directory: join(directory, 'lab'), node });
  await putKubernetesObjects(lab.host(0).clientUrl, objects);
  await using byHand = await planHandCluster(join(directory, 'by-hand'), HOSTS, ETCD_FLAGS);
  await lab.ctl(lab.host(0), 'snapshot', 'save', byHand.snapshot);
  say(`${name}: ${objects} objects, ${Math.round((await stat(byHand.snapshot)).size / 1024 ** 2)} MiB`);
  const rows: BenchmarkResult[] = [];
  for (const [which, limit] of Object.entries(limits) as [CaseName, number][]) {
    const sides = { ours: () => loseAndRecover(lab, CASES[which]), theirs: () => recoverByScript(byHand) };
    rows.push(await compare({ ...run, name: `${name}-${which}`, limit }, sides));
  }
  return 'writes' in limits ? rows : [...rows, await compareStatus(lab, node, run)];
}

/** Compares a recovery with the log and without it, if no client wrote after the snapshot. */
export async function benchmarkLogCost(
  run: Omit<RecoveryRun, 'limits'>,
): Promise<readonly BenchmarkResult[]> {
  const { directory, objects } = run;
  const options = { hosts: HOSTS, node: await packagedNode(directory) };
  await using withLog = await startInstalled({ ...options, directory: join(directory, 'with') });
  await using without = await startInstalled({
    ...options,
    directory: join(directory, 'without'),
    snapshots: { log: undefined },
  });
  for (const lab of [withLog, without]) await putKubernetesObjects(lab.host(0).clientUrl, objects);
  const sides = {
    ours: () => loseAndRecover(withLog, CASES.unchanged),
    theirs: async () => (await loseAndRecover(without, CASES.unchanged)).wallMs,
  };
  return [await compare({ ...run, limit: LOG_LIMIT }, sides)];
}

async function compare(
  { name, limit, rounds, say }: Omit<RecoveryRun, 'limits'> & { readonly limit: number },
  sides: Sides<Recovered, number>,
): Promise<BenchmarkResult> {
  const results = await measurePairs(rounds, sides, (round, ours, theirsMs) => {
    const which = round === 0 ? 'not counted' : `round ${round}`;
    say(`${name}: ${which}: ${describe(ours)}, against ${Math.round(theirsMs)} ms`);
  });
  return {
    name,
    limit,
    pairs: results.map(({ ours, theirs }) => ({ oursMs: ours.wallMs, theirsMs: theirs })),
    peakRssMib: Math.max(...results.map(({ ours }) => ours.peakRssMib)),
  };
}

/** Stores a snapshot that only the first host has, and that has had no test restore. */
async function save(lab: LabCluster): Promise<void> {
  await write(lab);
  await lab.json(lab.host(0), 'snapshot', 'save');
}

/** After a restore, each agent stores a base for its log. That would slow the next measurement. */
async function untilIdle(lab: LabCluster): Promise<void> {
  const cpuMs = async (): Promise<number> =>
    (await Promise.all(lab.hosts.map((host) => ownCpuMs(lab.agentPid(host))))).reduce((sum, ms) => sum + ms);
  for (let quietSeconds = 0; quietSeconds < QUIET.seconds;) {
    const beforeMs = await cpuMs();
    await sleep(1000);
    quietSeconds = (await cpuMs()) - beforeMs < QUIET.cpuMsPerSecond ? quietSeconds + 1 : 0;
  }
}

async function write(lab: LabCluster): Promise<void> {
  await lab.ctl(lab.host(0), 'put', 'time', String(Date.now()));
}

async function loseAndRecover(lab: LabCluster, { prepare, planOptions = [] }: Case): Promise<Recovered> {
  await prepare(lab);
  await loseQuorum(lab);
  for (const host of lab.hosts) await resetPeakRss(lab.agentPid(host));
  const startedMs = performance.now();
  const plan = await mustRun(lab, 'restore', 'plan', ...planOptions);
  const planMs = performance.now() - startedMs;
  await mustRun(lab, 'restore', 'run', '--confirm', /--confirm (\w+)/.exec(plan)?.[1] ?? '');
  const wallMs = performance.now() - startedMs;
  const peaks = await Promise.all(lab.hosts.map((host) => peakRssMib(lab.agentPid(host))));
  await removeOldData(lab);
  await untilIdle(lab);
  return { wallMs, planMs, peakRssMib: Math.max(...peaks) };
}

/** All members but the first lose their data. Their agents start again. */
async function loseQuorum(lab: LabCluster): Promise<void> {
  for (const host of lab.hosts.slice(1)) {
    await lab.stopAgent(host, 'SIGTERM');
    await rm(join(host.dataDir, 'member'), { recursive: true });
    await lab.startAgent(host);
  }
  await sleep(OPERATOR_ARRIVES_MS);
  await settleDisk();
}

async function mustRun(lab: LabCluster, ...args: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await lab.cli(lab.host(0), ...args);
  if (exitCode !== 0) throw new Error(`lifeboat ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

async function removeOldData(lab: LabCluster): Promise<void> {
  for (const { dataDir } of lab.hosts) {
    const old = (await readdir(dataDir)).filter((name) => name.startsWith('member.before-'));
    for (const name of old) await rm(join(dataDir, name), { recursive: true });
  }
}

/** @returns The time until each member has answered a linearizable read, in milliseconds. */
async function recoverByScript(cluster: HandCluster): Promise<number> {
  await enterPageCache(cluster.snapshot);
  await settleDisk();
  using probe = new AvailabilityProbe(cluster.clientUrls);
  const wallMs = await timed(async () => {
    await cluster.recover();
    await probe.untilAllRead();
  });
  await cluster.stop('SIGKILL');
  await cluster.destroy();
  return wallMs;
}

async function compareStatus(lab: LabCluster, node: string, run: RecoveryRun): Promise<BenchmarkResult> {
  await settleDisk();
  const results = await measurePairs(
    run.rounds * STATUS_RUNS_PER_ROUND,
    {
      ours: async () => {
        // Otherwise the agents would reuse what they have read from their databases.
        await write(lab);
        await sleep(STATUS_PAUSE_MS);
        return await timed(() => lab.cli(lab.host(0), 'status', '--all'));
      },
      theirs: () => timed(() => execa(node, ['-e', '0'])),
    },
    () => undefined,
  );
  const nodeMs = Math.round(median(results.map(({ theirs }) => theirs)));
  return {
    name: `${run.name}-status`,
    limit: 1,
    pairs: results.map(({ ours, theirs }) => ({ oursMs: ours - theirs, theirsMs: STATUS_LIMIT_MS })),
    remark: `what \`status --all\` takes longer than the ${nodeMs} ms of \`node -e 0\``,
  };
}

function describe({ wallMs, planMs }: Recovered): string {
  return `${Math.round(wallMs)} ms (plan ${Math.round(planMs)} ms)`;
}
