import { execa } from 'execa';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startLab, type LabCluster } from '../../test/support/lab-cluster.ts';
import { AvailabilityProbe } from './availability-probe.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { planHandCluster, type HandCluster } from './hand-cluster.ts';
import { putKubernetesObjects } from './kubernetes-objects.ts';
import { packagedNode } from './packaged-node.ts';
import { enterPageCache } from './page-cache.ts';
import { measurePairs, median, timed } from './paired-rounds.ts';
import { peakRssMib, resetPeakRss } from './process-memory.ts';
import { settleDisk } from './save-benchmark.ts';

const HOSTS = 3;
/** etcd's defaults, with room for the data. */
const ETCD_FLAGS = [
  ...['--heartbeat-interval', '100', '--election-timeout', '1000'],
  ...['--quota-backend-bytes', String(8 * 1024 ** 3)],
];
/** From the loss to the first command. The survivor has noticed by then that it has no leader. */
const OPERATOR_ARRIVES_MS = 6000;
/** What `status --all` may take longer than a Node that does nothing. */
const STATUS_LIMIT_MS = 700;
const STATUS_RUNS_PER_ROUND = 2;
/** Longer than an agent keeps the thread of an earlier command. */
const STATUS_PAUSE_MS = 3500;

const SOURCES = {
  snapshot: [],
  survivor: ['--from-member', 'h1', '--skip-hash-check', '--reason', 'benchmark'],
} as const;

type Source = keyof typeof SOURCES;

export interface RecoveryRun extends Omit<BenchmarkRun, 'sizeMib'> {
  readonly name: string;
  readonly objects: number;
  /** Of the script's time. */
  readonly limits: Readonly<Record<Source, number>>;
}

interface Recovered {
  readonly wallMs: number;
  readonly planMs: number;
  /** Of the largest agent. */
  readonly peakRssMib: number;
}

/**
 * Measures all that an operator waits for after two of three members are lost: from the start of
 * `restore plan` to the end of `restore run`, with default settings. Compares it with etcd's
 * procedure as a script, which starts from a snapshot on the first host and checks only the hash of
 * the file.
 */
export async function benchmarkRecovery(run: RecoveryRun): Promise<readonly BenchmarkResult[]> {
  const { name, objects, limits, rounds, directory, say } = run;
  const node = await packagedNode(directory);
  await using lab = await startLab({
    hosts: HOSTS,
    directory: join(directory, 'lab'),
    etcdFlags: ETCD_FLAGS,
    node,
    configure: (config) => ({ ...config, snapshots: {}, restore: {} }),
  });
  await lab.untilHealthy();
  await putKubernetesObjects(lab.host(0).clientUrl, objects);
  await using byHand = await planHandCluster(join(directory, 'by-hand'), HOSTS, ETCD_FLAGS);
  await lab.ctl(lab.host(0), 'snapshot', 'save', byHand.snapshot);
  say(`${name}: ${objects} objects, ${Math.round((await stat(byHand.snapshot)).size / 1024 ** 2)} MiB`);
  const results = await measurePairs(
    rounds,
    { ours: () => recoverTwice(lab), theirs: () => recoverByScript(byHand) },
    (round, { snapshot, survivor }, scriptMs) => {
      const which = round === 0 ? 'not counted' : `round ${round}`;
      const ours = `snapshot ${describe(snapshot)}, survivor ${describe(survivor)}`;
      say(`${name}: ${which}: ${ours}, script ${Math.round(scriptMs)} ms`);
    },
  );
  const rowOf = (source: Source): BenchmarkResult => ({
    name: `${name}-${source}`,
    limit: limits[source],
    pairs: results.map(({ ours, theirs }) => ({ oursMs: ours[source].wallMs, theirsMs: theirs })),
    peakRssMib: Math.max(...results.map(({ ours }) => ours[source].peakRssMib)),
  });
  return [rowOf('snapshot'), rowOf('survivor'), await compareStatus(lab, node, run)];
}

/** Each loss takes a write that no snapshot has, so that the plan must count it. */
async function recoverTwice(lab: LabCluster): Promise<Record<Source, Recovered>> {
  await write(lab);
  await lab.json(lab.host(0), 'snapshot', 'save');
  await write(lab);
  const snapshot = await loseAndRecover(lab, 'snapshot');
  await write(lab);
  return { snapshot, survivor: await loseAndRecover(lab, 'survivor') };
}

async function write(lab: LabCluster): Promise<void> {
  await lab.ctl(lab.host(0), 'put', 'time', String(Date.now()));
}

async function loseAndRecover(lab: LabCluster, source: Source): Promise<Recovered> {
  await loseQuorum(lab);
  for (const host of lab.hosts) await resetPeakRss(lab.agentPid(host));
  const startedMs = performance.now();
  const plan = await mustRun(lab, 'restore', 'plan', ...SOURCES[source]);
  const planMs = performance.now() - startedMs;
  await mustRun(lab, 'restore', 'run', '--confirm', /--confirm (\w+)/.exec(plan)?.[1] ?? '');
  const wallMs = performance.now() - startedMs;
  const peaks = await Promise.all(lab.hosts.map((host) => peakRssMib(lab.agentPid(host))));
  await removeOldData(lab);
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
